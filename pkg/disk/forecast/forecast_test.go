package forecast

import (
	"bytes"
	"crypto/sha256"
	"debug/pe"
	"encoding/binary"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

const vars = "sys/firmware/efi/efivars/"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A machine has firmware that measures as EDK2 does.
type machine struct {
	keys    map[string][]byte
	driver  []byte // the entry of db that verifies an option ROM
	repeats bool   // against the specification, it measures an entry at each use
}

// boot returns /sys and PCR 7 after a boot of programs that these entries of db verify.
func (m machine) boot(authorities ...[]byte) (fstest.MapFS, []byte) {
	le, pcr := binary.LittleEndian, make([]byte, sha256.Size)
	const spec = "Spec ID Event03\x00" + "\x00\x00\x00\x00\x00\x02\x00\x02" + "\x02\x00\x00\x00" + "\x04\x00\x14\x00" + "\x0b\x00\x20\x00" + "\x00"
	log := append(le.AppendUint32(make([]byte, 28), uint32(len(spec))), spec...)
	extend := func(index, kind uint32, data []byte) {
		sum := sha256.Sum256(data)
		log = le.AppendUint32(le.AppendUint32(log, index), kind)
		log = slices.Concat(log, []byte("\x02\x00\x00\x00\x04\x00"), make([]byte, 20), []byte("\x0b\x00"), sum[:], le.AppendUint32(nil, uint32(len(data))), data)
		if index == 7 {
			next := sha256.Sum256(slices.Concat(pcr, sum[:]))
			pcr = next[:]
		}
	}
	var used [][]byte
	verify := func(entry []byte) {
		if entry != nil && (m.repeats || !contains(used, entry)) {
			used = append(used, entry)
			extend(7, variableAuthority, measure(0, variable{dbVendor, "db", entry}).data)
		}
	}
	for _, name := range []string{"PK", "KEK", "db", "dbx"} {
		extend(7, variableConfig, measure(0, variable{dbVendor, name, m.keys[name]}).data)
	}
	extend(7, separator, make([]byte, 4))
	verify(m.driver)
	extend(4, efiAction, []byte("Calling EFI Application from Boot Option"))
	for _, entry := range authorities {
		verify(entry)
		extend(4, 0x80000003, []byte("a program"))
	}
	return m.show(fstest.MapFS{logFile: {Data: log}, vars + "SecureBoot" + global: {Data: []byte("attr\x01")}}), pcr
}

// show puts the present variables into /sys.
func (m machine) show(sys fstest.MapFS) fstest.MapFS {
	for name, vendor := range map[string]string{"PK": global, "KEK": global, "db": security, "dbx": security} {
		sys[vars+name+vendor] = &fstest.MapFile{Data: append([]byte("attr"), m.keys[name]...)}
	}
	return sys
}

func (m machine) with(name string, value []byte) machine {
	m.keys = maps.Clone(m.keys)
	m.keys[name] = value
	return m
}

// A rotation has the files of the documented one, with a vendor's CA in db.
type rotation struct {
	machine
	old, next         *secureboot.Keys
	transition, final secureboot.Update
	a, b, vendor      []byte
}

func newRotation(t *testing.T) (r rotation) {
	dir := t.TempDir()
	update := func(name string) secureboot.Update { return must(secureboot.ReadUpdate(filepath.Join(dir, name))) }
	r.old = must(secureboot.Generate(dir+"/old", secureboot.KeyOptions{}))
	vendor := secureboot.KeyOptions{VendorCAs: []string{dir + "/old/KEK.crt"}}
	r.next = must(r.old.Rotate(dir+"/next", vendor))
	r.transition, r.final = update("next/"+secureboot.TransitionFile), update("next/db.auth")
	r.a, r.b = update("old/db.auth").Database.OwnAuthorities()[0], r.final.Database.OwnAuthorities()[0]
	const listHeader = 28
	r.vendor = update("old/KEK.auth").Value()[listHeader:]
	r.keys = map[string][]byte{"PK": update("old/PK.auth").Value(), "KEK": update("old/KEK.auth").Value(), "db": slices.Concat(update("old/db.auth").Value(), update("old/KEK.auth").Value())}
	if !bytes.Contains(r.final.Value(), r.vendor) {
		t.Fatal("the new db lacks the vendor's entry")
	}
	return r
}

func TestRotationIsPredicted(t *testing.T) {
	r := newRotation(t)
	for _, r.driver = range [][]byte{nil, r.vendor} {
		during, after := r.with("db", r.transition.Value()), r.with("db", r.final.Value())
		states := must(must(Read(r.boot(r.a, r.a))).After(r.transition).States())
		for _, programs := range [][][]byte{{r.a, r.a}, {r.a, r.b}, {r.b, r.b}, {r.b, r.a}} {
			sys, pcr := during.boot(programs...)
			host := must(Read(sys, pcr))
			if !contains(states, pcr) || !slices.EqualFunc(must(host.States()), states, bytes.Equal) {
				t.Error("a boot of the transition is not predicted, or predicts other boots")
			}
			_, last := after.boot(r.b, r.b)
			if got := must(host.After(r.final).States()); len(got) != 1 || !bytes.Equal(got[0], last) {
				t.Errorf("%d states after the transition, or not the right one", len(got))
			}
		}
		if _, shim := during.boot(r.vendor, r.b); r.driver == nil && contains(states, shim) {
			t.Error("a bootloader of the vendor's CA is expected")
		}
	}
}

func TestWhatCannotBePredicted(t *testing.T) {
	r := newRotation(t)
	r.driver = r.vendor
	for want, change := range map[string]func(fstest.MapFS){
		"cannot read the firmware's event log": func(sys fstest.MapFS) { delete(sys, logFile) },
		"is damaged":                           func(sys fstest.MapFS) { sys[logFile].Data = sys[logFile].Data[:200] },
		"does not add up": func(sys fstest.MapFS) {
			other, _ := r.boot(r.b)
			sys[logFile] = other[logFile]
		},
		"turns Secure Boot on or off": func(sys fstest.MapFS) { r.with("PK", nil).show(sys) },
		"verifies a driver":           func(sys fstest.MapFS) { r.with("db", bytes.TrimSuffix(r.keys["db"], r.keys["KEK"])).show(sys) },
	} {
		sys, pcr := r.boot(r.a, r.a)
		change(sys)
		if _, err := must(Read(sys, pcr)).States(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOtherFirmwareIsNotPredicted(t *testing.T) {
	r := newRotation(t)
	repeating := r.machine
	repeating.repeats = true
	withoutVendor := r.with("db", bytes.TrimSuffix(r.keys["db"], r.keys["KEK"]))
	for name, host := range map[string]Host{
		"an entry that is measured twice": must(Read(repeating.boot(r.a, r.a))),
		"a third program":                 must(Read(r.with("db", r.transition.Value()).boot(r.vendor, r.a, r.b))),
		"a new vendor's CA":               must(Read(withoutVendor.boot(r.a, r.a))).After(r.transition),
	} {
		if _, err := host.States(); err == nil {
			t.Errorf("PCR 7 is predicted with %s", name)
		}
	}
}

func TestCheck(t *testing.T) {
	r := newRotation(t)
	r.machine = r.with("db", r.transition.Value())
	old, next := signedBoot(t, r.old), signedBoot(t, r.next)
	mixed := Boot{Loader: old.Loader, Kernel: next.Kernel}
	sealedTo := func(authorities ...[]byte) tpm.Sealed {
		_, pcr := r.boot(authorities...)
		return tpm.Sealed{Policy: tpm.Policy{SecureBoot: pcr}}
	}
	present := sealedTo(r.a)
	otherKey := present
	otherKey.Policy.Key = []byte("another")
	noLog := func(sys fstest.MapFS) { delete(sys, logFile) }
	newDBX := func(sys fstest.MapFS) { r.with("dbx", r.keys["PK"]).show(sys) }
	noLogNewDBX := func(sys fstest.MapFS) {
		noLog(sys)
		sys[BootKeysFile[1:]] = &fstest.MapFile{Data: must(Read(sys, nil)).KeysDigest()}
		newDBX(sys)
	}
	for name, c := range map[string]struct {
		seal   tpm.Sealed
		boot   Boot
		change func(fstest.MapFS)
		want   string
	}{
		"the same signer":         {seal: present, boot: old},
		"a new signer":            {seal: present, boot: mixed, want: "not sealed to the PCR 7"},
		"a new signer, sealed":    {seal: sealedTo(r.a, r.b), boot: mixed},
		"a new bootloader":        {seal: sealedTo(r.a, r.b), boot: next, want: "not sealed to the PCR 7"},
		"another policy key":      {seal: otherKey, boot: old, want: "--add-policy-key"},
		"a new dbx":               {seal: present, boot: old, change: newDBX, want: "expect-firmware-change"},
		"announced":               {seal: tpm.Sealed{Until: 101}, boot: next, change: newDBX},
		"announced long ago":      {seal: tpm.Sealed{Until: 100}, boot: next, want: "not sealed"},
		"no log, the same signer": {seal: present, boot: old, change: noLog},
		"no log, a new dbx":       {seal: present, boot: old, change: noLogNewDBX, want: "cannot predict"},
		"no log, a new signer":    {seal: present, boot: mixed, change: noLog, want: "cannot predict"},
	} {
		sys, pcr := r.boot(r.a, r.a)
		if c.change != nil {
			c.change(sys)
		}
		err := Node{Host: must(Read(sys, pcr)), Seals: []tpm.Sealed{c.seal}, Clock: 100}.Check(c.boot, old)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func signedBoot(t *testing.T, keys *secureboot.Keys) Boot {
	t.Helper()
	section := func(data []byte) *io.SectionReader {
		return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	return Boot{Loader: section(must(keys.SignProgram(program()))), Kernel: section(must(keys.SignProgram(program())))}
}

// program returns the headers of an EFI program.
func program() []byte {
	const start, size = 64, 512
	data := make([]byte, start)
	copy(data, "MZ")
	data[start-4] = start
	data = must(binary.Append(append(data, "PE\x00\x00"...), binary.LittleEndian, pe.FileHeader{SizeOfOptionalHeader: uint16(binary.Size(pe.OptionalHeader64{}))}))
	data = must(binary.Append(data, binary.LittleEndian, pe.OptionalHeader64{Magic: 0x20b, SizeOfHeaders: size, NumberOfRvaAndSizes: 16}))
	return append(data, make([]byte, size-len(data))...)
}

func FuzzLog(f *testing.F) {
	sys, _ := machine{driver: []byte("driver")}.boot([]byte("entry"))
	f.Add(sys[logFile].Data)
	f.Fuzz(func(t *testing.T, log []byte) {
		events, err := parseLog(log)
		state, err := Host{events: events, logErr: err}.predict([]byte("entry"))
		if err == nil && len(state) != sha256.Size {
			t.Errorf("PCR 7 is %x", state)
		}
	})
}
