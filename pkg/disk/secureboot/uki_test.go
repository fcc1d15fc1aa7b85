package secureboot_test

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"debug/pe"
	"encoding/hex"
	"encoding/json"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func sections(t *testing.T, image []byte) (names []string, data map[string][]string) {
	f, err := pe.NewFile(bytes.NewReader(image))
	require.NoError(t, err)
	data = map[string][]string{}
	for _, s := range f.Sections {
		content, err := s.Data()
		require.NoError(t, err)
		names, data[s.Name] = append(names, s.Name), append(data[s.Name], string(content[:s.VirtualSize]))
	}
	return names, data
}

func TestSignUKI(t *testing.T) {
	o := newOwner(t, secureboot.KeyOptions{})
	release := secureboot.Supported + "\n"
	image, err := uki.Build(disktest.Program("stub"), []uki.Section{
		{Name: ".sbat", Data: []byte("sbat")},
		{Name: ".osrel", Data: []byte(release)}, {Name: ".cmdline", Data: []byte("quiet a")},
		{Name: ".initrd", Data: []byte("initrd")}, {Name: ".linux", Data: disktest.Program("linux")},
		{Name: ".profile", Data: []byte("ID=normal")},
		{Name: ".profile", Data: []byte("ID=rescue")}, {Name: ".cmdline", Data: []byte("quiet a corebox.rescue")},
	})
	require.NoError(t, err)
	options := secureboot.SignOptions{AddArguments: []string{"b=1,2"}, RemoveArguments: []string{"quiet"}}
	signed, err := o.SignUKI(image, options)
	require.NoError(t, err)
	require.NoError(t, o.sbverify(signed))
	again, err := o.SignUKI(signed, options)
	if err != nil || !bytes.Equal(again, signed) {
		t.Errorf("signing again gives other bytes: %v", err)
	}
	names, data := sections(t, signed)
	if want := []string{".text", ".sbat", ".osrel", ".cmdline", ".initrd", ".linux", ".pcrpkey", ".pcrsig", ".profile", ".profile", ".cmdline"}; !slices.Equal(names, want) {
		t.Errorf("sections: %q", names)
	}
	if want := []string{"a init_on_free=1 b=1,2 corebox.signed --", "a corebox.rescue init_on_free=1 b=1,2 corebox.signed --"}; !slices.Equal(data[".cmdline"], want) {
		t.Errorf("command lines: %q", data[".cmdline"])
	}
	plain, err := o.SignUKI(signed, secureboot.SignOptions{RemoveArguments: []string{"init_on_free"}})
	require.NoError(t, err)
	if bytes.Contains(plain, []byte("init_on_free")) {
		t.Error("the owner cannot remove init_on_free")
	}

	var pcr [sha256.Size]byte
	for _, name := range []string{".linux", ".osrel", ".cmdline", ".initrd", ".sbat", ".pcrpkey", ".profile"} {
		for _, event := range []string{name + "\x00", data[name][0]} {
			sum := sha256.Sum256([]byte(event))
			pcr = sha256.Sum256(slices.Concat(pcr[:], sum[:]))
		}
	}
	selected := sha256.Sum256(pcr[:])
	policy := sha256.Sum256(slices.Concat(make([]byte, 32), []byte{0, 0, 1, 0x7f, 0, 0, 0, 1, 0, 0xb, 3, 0, 1 << (11 - 8), 0}, selected[:]))
	var banks map[string][]struct {
		PCRs []int
		Pol  string
		Sig  []byte
	}
	require.NoError(t, json.Unmarshal([]byte(data[".pcrsig"][0]), &banks))
	entries := banks["sha256"]
	if len(entries) != 1 || entries[0].Pol != hex.EncodeToString(policy[:]) || !slices.Equal(entries[0].PCRs, []int{11}) {
		t.Fatalf("the policy is not that of the first profile alone: %s", data[".pcrsig"])
	}
	digest := sha256.Sum256(policy[:])
	require.NoError(t, rsa.VerifyPKCS1v15(o.private("policy").Public().(*rsa.PublicKey), crypto.SHA256, digest[:], entries[0].Sig))
}

func TestSignUKIRefuses(t *testing.T) {
	o, r := newOwner(t, secureboot.KeyOptions{}), newRelease(t)
	_, err := o.SignUKI(bytes.Replace(r.UKI, []byte("COREBOX_SECURE"), []byte("ANOTHER_SECURE"), 1), secureboot.SignOptions{})
	wantError(t, err, "not one of a current corebox")
	_, err = o.SignUKI(bytes.Replace(r.UKI, []byte(".cmdline"), []byte(".another"), 1), secureboot.SignOptions{})
	wantError(t, err, "no command line")
	_, err = o.SignUKI(r.Loader, secureboot.SignOptions{})
	wantError(t, err, "not a unified kernel image")
	for _, argument := range []string{"corebox.dev", "roothash=00", "--", "a b"} {
		_, err = o.SignUKI(r.UKI, secureboot.SignOptions{AddArguments: []string{argument}})
		wantError(t, err, "cannot")
	}
}

func TestSignDisk(t *testing.T) {
	o, image := newOwner(t, secureboot.KeyOptions{}), filepath.Join(t.TempDir(), "disk.raw")
	require.NoError(t, newRelease(t).WriteImage(image))
	require.NoError(t, o.SignDisk(image, secureboot.SignOptions{}))
	disk, err := bootdisk.OpenImage(image, "1.0")
	require.NoError(t, err)
	defer func() { require.NoError(t, disk.Close()) }()
	programs, err := disk.Programs()
	if err != nil || len(programs) != 3 {
		t.Fatalf("%v, %v", programs, err)
	}
	for _, program := range programs {
		data, err := io.ReadAll(program.Data)
		require.NoError(t, err)
		require.NoError(t, o.sbverify(data))
	}
	for _, name := range []string{"PK.auth", "KEK.auth", "db.auth"} {
		if run(t, "mtype", "-i", image+"@@1M", "::loader/keys/auto/"+name) != string(read(t, o.file(name))) {
			t.Errorf("the ESP has another %s", name)
		}
	}
	require.NoError(t, disk.Bless())
	wantError(t, o.SignDisk(image, secureboot.SignOptions{}), "the disk of a node")
}

func TestASignedCommandLineFitsTheKernel(t *testing.T) {
	o := newOwner(t, secureboot.KeyOptions{})
	sign := func(length int) ([]byte, error) {
		image, err := uki.Build(disktest.Program("stub"), []uki.Section{
			{Name: ".osrel", Data: []byte(secureboot.Supported + "\n")}, {Name: ".cmdline", Data: bytes.Repeat([]byte("x"), length)},
			{Name: ".linux", Data: disktest.Program("linux")},
		})
		require.NoError(t, err)
		return o.SignUKI(image, secureboot.SignOptions{})
	}
	signed, err := sign(1)
	require.NoError(t, err)
	line, err := uki.Read(bytes.NewReader(signed), ".cmdline")
	require.NoError(t, err)
	added := len(line) - 1
	_, err = sign(2047 - added)
	require.NoError(t, err)
	_, err = sign(2048 - added)
	require.ErrorContains(t, err, "more than 2047 bytes")
}
