package installer

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

func TestTheNetworkStaysFirstInTheBootOrder(t *testing.T) {
	const pci, card, partition, end = "\x01\x01\x06\x00\x00\x03", "\x03\x0b\x06\x00ab", "\x04\x01\x06\x00ab", "\x7f\xff\x04\x00"
	option := func(title, path string) []byte {
		return slices.Concat([]byte("\x01\x00\x00\x00\x00\x00"), ucs2(title), []byte(path+end))
	}
	entries := map[uint16][]byte{
		1: option("Intel I210", pci+card), 2: option("UEFI: PXE IP4", pci), 3: option("debian", pci+partition),
		4: option("iSCSI on IPv4", pci+card+partition), 5: option("DVD", pci), 6: []byte("\x01"),
	}
	for before, after := range map[string]string{"123": "1203", "213": "2103", "12": "120", "312": "0312", "41": "041", "51": "051", "61": "061", "013": "103", "": "0"} {
		encode := func(numbers string) (order []byte) {
			for _, digit := range []byte(numbers) {
				order = append(order, digit-'0', 0)
			}
			return order
		}
		v := variables(t.TempDir())
		for number, entry := range entries {
			require.NoError(t, v.write(entryName(number), entry))
		}
		require.NoError(t, v.write("BootOrder", encode(before)))
		require.NoError(t, v.bootFirst(loadOption(entryTitle, gpt.Partition{Number: 1}, 512)))
		got, err := v.read("BootOrder")
		require.NoError(t, err)
		require.Equal(t, encode(after), got, before)
	}
}
