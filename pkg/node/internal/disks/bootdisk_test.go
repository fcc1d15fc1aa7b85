package disks

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

const stateNumber = 6

// bootTable has five partitions of 100 MiB, and STATE from 501 MiB to 19,999 MiB.
func bootTable(t *testing.T) *gpt.Table {
	table := gpt.New(gpt.GUID{1}, 20000<<20, 512)
	for i, name := range []string{"ESP", "ROOT-A", "VERITY-A", "ROOT-B", "VERITY-B", "STATE"} {
		size := int64(100 << 20)
		if name == "STATE" {
			size = 0
		}
		if _, err := table.Add(gpt.Partition{Name: name, Type: gpt.Root, ID: gpt.GUID{byte(i + 1)}}, size); err != nil {
			t.Fatal(err)
		}
	}
	return table
}

func TestArrangeBootDisk(t *testing.T) {
	for _, c := range [][2]string{
		{`[]`, "6STATE:501+19498 []"},
		{`[{"label":"a","sizeMiB":1000},{"label":"b","sizeMiB":98}]`, "6STATE:501+18400 7a:18901+1000 8b:19901+98 []"},
		{`[{"label":"a"}]`, "6STATE:501+8192 7a:8693+11306 []"},
		{`[{"label":"a","startMiB":5000}]`, "6STATE:501+4499 7a:5000+14999 []"},
		{`[{"number":4,"label":"root","sizeMiB":2000,"resize":true},{"number":5,"label":"a","sizeMiB":0}]`, "6STATE:501+2000(fixed) 7a:2501+17498 [a]"},
		{`[{"number":5,"label":"a","sizeMiB":5},{"number":6,"label":"b","sizeMiB":6},{"number":7,"label":"c"}]`, "7c:8704+11295 8a:8693+5 9b:8698+6 [a b]"},
		{`[{"number":9,"sizeMiB":2000,"resize":true},{"number":10,"sizeMiB":5}]`, "6STATE:501+2000(fixed) 10:2501+5 []"},
		{`[{"label":"ROOT","sizeMiB":1024,"wipePartitionEntry":true}]`, "6STATE:501+1024(fixed) []"},
		{`[{"label":"root","sizeMiB":1023}]`, "its filesystem has 1024 and cannot shrink"},
		{`[{"label":"a","sizeMiB":19000}]`, "cannot shrink"},
		{`[{"label":"a","startMiB":200}]`, "cannot shrink"},
		{`[{"label":"root","sizeMiB":19499}]`, "the disk has 19498 for it"},
		{`[{"label":"root","sizeMiB":4000},{"label":"a","startMiB":3000}]`, "does not fit"},
		{`[{"label":"root","startMiB":600}]`, "only the size"},
		{`[{"label":"STATE","shouldExist":false,"wipePartitionEntry":true}]`, "only the size"},
		{`[{"number":4,"shouldExist":false,"wipePartitionEntry":true}]`, "belongs to the system"},
		{`[{"number":6,"sizeMiB":5,"wipePartitionEntry":true}]`, "belongs to the system"},
		{`[{"label":"ROOT-B","sizeMiB":5,"wipePartitionEntry":true}]`, "a partition of the system"},
		{`[{"label":"a","typeGuid":"4d21b016-b534-45c2-a9fb-5c16e091fd2d"}]`, "may have this type"},
	} {
		var wanted []types.Partition
		if err := json.Unmarshal([]byte(c[0]), &wanted); err != nil {
			t.Fatal(err)
		}
		table := bootTable(t)
		for range 2 { // as after a power cut
			renumbered, err := arrangeBootDisk(table, stateNumber, 1<<30, wanted)
			got := describe(table.Partitions[stateNumber-1:]) + fmt.Sprint(renumbered)
			if err != nil {
				got, table = err.Error(), bootTable(t)
			}
			if !strings.Contains(got, c[1]) {
				t.Errorf("%s gave %s, want %s", c[0], got, c[1])
			}
		}
	}
}

func describe(partitions []gpt.Partition) string {
	var text strings.Builder
	for _, p := range partitions {
		fmt.Fprintf(&text, "%d%s:%d+%d", p.Number, p.Name, p.Start>>20, p.Size>>20)
		if p.Attributes&gpt.FixedSize != 0 {
			text.WriteString("(fixed)")
		}
		text.WriteString(" ")
	}
	return text.String()
}

// TestNoConfigHarmsTheSystem tries random partitions, one config after the other.
func TestNoConfigHarmsTheSystem(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 2000 {
		table := bootTable(t)
		original, filesystem := slices.Clone(table.Partitions), int64(1<<30)
		for range 3 {
			var wanted []types.Partition
			for range 1 + random.IntN(3) {
				wanted = append(wanted, types.Partition{
					Number: random.IntN(10), Label: new([]string{"", "a", "b", "root", "ESP"}[random.IntN(5)]),
					StartMiB: new(random.IntN(2) * random.IntN(20000)), SizeMiB: new(random.IntN(2) * random.IntN(9000)),
					Resize: new(random.IntN(2) == 0), WipePartitionEntry: new(random.IntN(2) == 0), ShouldExist: new(random.IntN(5) > 0),
				})
			}
			if _, err := arrangeBootDisk(table, stateNumber, filesystem, wanted); err != nil {
				break
			}
			accepted++
			state := table.Partitions[stateNumber-1]
			intact := slices.Equal(table.Partitions[:5], original[:5]) && state.Start == original[5].Start && state.ID == original[5].ID
			if !intact || state.Size < filesystem || table.Check() != nil {
				t.Fatalf("got %s", describe(table.Partitions))
			}
			filesystem = state.Size
		}
	}
	if accepted < 100 {
		t.Errorf("only %d configs were accepted, which proves little", accepted)
	}
}
