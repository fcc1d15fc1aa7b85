package installer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

func TestParseRule(t *testing.T) {
	for text, want := range map[string]Rule{
		"auto": {},
		fmt.Sprint("size>=1G,size<=", layout.MinDisk): {MinSize: 1 << 30, MaxSize: layout.MinDisk},
		"size>=100G,size<=2TB":                        {MinSize: 100 << 30, MaxSize: 2e12},
		"model=A*,serial=a=b,name=nvme?n1":            {Model: "A*", Serial: "a=b", Name: "nvme?n1"},
		"auto,erase,reinstall=2026-1.a_B":             {Erase: true, Reinstall: "2026-1.a_B"},
	} {
		if got, err := ParseRule(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
		if got, err := ParseRule(want.String()); err != nil || got != want {
			t.Errorf("%s is printed as %q: %v", text, want, err)
		}
	}
	for _, text := range []string{
		"", "auto,", "Erase", "erase=no", "erase,erase", "size=1G", "size>1G", "size>=100", "size>=x", "size>=2T,size<=1T", "model=", "serial=", "name=", "model=a b",
		"model=a,model=b", "model='", "model=${x}", "serial=é", "reinstall", "reinstall=a/b", "reinstall=" + strings.Repeat("a", 65), "/dev/sda",
		"model=" + strings.Repeat("a", 600), "size<=1G", fmt.Sprint("size<=", layout.MinDisk-1),
	} {
		if got, err := ParseRule(text); err == nil {
			t.Errorf("%q was taken for %+v", text, got)
		}
	}
}

func FuzzParseRule(f *testing.F) {
	f.Add("size>=100G,size<=2TB,model=A*,serial=b,name=c,erase,reinstall=1")
	f.Fuzz(func(t *testing.T, text string) {
		rule, err := ParseRule(text)
		if err != nil || len(rule.String()) > maxRuleLength {
			return
		}
		if again, err := ParseRule(rule.String()); err != nil || again != rule {
			t.Errorf("%q is printed as %q: %v", text, rule, err)
		}
	})
}

func TestChoose(t *testing.T) {
	disk := func(name string, gibibytes int64, u use) Disk {
		return Disk{Device: block.Device{Name: name, Size: gibibytes << 30, Model: "Model " + name, Serial: "S" + name, Removable: name == "usb"}, use: u}
	}
	small, large, data := disk("b", 10, blank), disk("a", 100, blank), disk("d", 5, occupied)
	left, right := disk("l", 10, installed), disk("r", 10, installed)
	left.half, right.half = &mirror.Half{Number: 0, Peers: []int{2}, Events: 9}, &mirror.Half{Number: 2, Peers: []int{0}, Events: 9}
	renewed, snapshot, alone, leftAlone := right, right, right, left
	renewed.use, snapshot.Name = wanted, "s"
	alone.half, leftAlone.half = &mirror.Half{Number: 2, Events: 20}, &mirror.Half{Events: 20}
	for _, c := range []struct {
		rule  string
		disks []Disk
		want  string
	}{
		{"auto", []Disk{large, data, small}, "write b"},
		{"reinstall=1,erase", []Disk{left, renewed}, "keep r"},
		{"auto", []Disk{left, alone}, "keep r"},
		{"erase,reinstall=2,name=l", []Disk{left, right}, "write l"},
		{"name=l,reinstall=1,erase", []Disk{left, right, snapshot}, "keep "},
		{"name=l,reinstall=1,erase", []Disk{leftAlone, alone}, "keep r"},
		{"size>=11G", []Disk{large, small}, "write a"},
		{"size>=10G", []Disk{large, small}, "write b"},
		{"size<=10G", []Disk{large, small}, "write b"},
		{"size<=9G", []Disk{large, small}, "no disk matches"},
		{"model=model?A", []Disk{large, small}, "write a"},
		{"serial=Sa,name=/dev/a", []Disk{large, small}, "write a"},
		{"serial=Sa,name=b", []Disk{large, small}, "no disk matches"},
		{"auto", nil, "there is no disk"},
		{"auto", []Disk{disk("usb", 8, blank), large}, "write a"},
		{"erase", []Disk{disk("usb", 8, occupied)}, "no disk matches"},
		{"serial=Susb", []Disk{disk("usb", 8, blank), large}, "write usb"},
		{"model=Model?usb", []Disk{disk("usb", 8, blank), large}, "write usb"},
		{"name=usb", []Disk{disk("usb", 8, blank), large}, "write usb"},
		{"name=*,erase", []Disk{disk("iso", 8, unusable)}, "no disk matches"},
		{"auto", []Disk{small, disk("u", 50, unfinished)}, "write u"},

		{"erase", []Disk{left, right}, "keep l"},
		{"erase,reinstall=2,name=r", []Disk{left, right}, "write r"},
		{"erase,reinstall=2", []Disk{left, right, disk("x", 10, installed)}, "several disks hold corebox"},

		{"auto", []Disk{data}, "lacks 'erase'"},
		{"name=d", []Disk{data, small}, "lacks 'erase'"},
		{"erase", []Disk{data}, "write d"},
		{"erase", []Disk{data, large}, "write a"},
		{"erase", []Disk{data, disk("e", 6, occupied)}, "may erase only one"},
		{"erase", []Disk{data, disk("e", 6, unreadable)}, "cannot be read"},
		{"erase,name=d", []Disk{data, disk("e", 6, unreadable)}, "write d"},
		{"erase", []Disk{disk("e", 6, unreadable)}, "no disk matches"},
		{"auto", []Disk{disk("e", 6, unreadable), large}, "write a"},

		{"auto", []Disk{small, disk("c", 50, installed)}, "keep c"},
		{"name=b,erase", []Disk{small, disk("c", 50, installed)}, "keep c"},
		{"erase", []Disk{disk("c", 50, installed)}, "keep c"},
		{"reinstall=1", []Disk{small, disk("c", 50, installed)}, "keep c"},
		{"reinstall=1", []Disk{small, disk("c", 50, unbooted)}, "write c"},
		{"reinstall=1,erase", []Disk{small, disk("c", 50, installed)}, "write c"},
		{"reinstall=1,erase", []Disk{small, disk("c", 50, wanted)}, "keep c"},
		{"reinstall=1,erase,name=b", []Disk{small, disk("c", 50, installed)}, "keep c"},
		{"reinstall=1,erase", []Disk{disk("e", 6, unreadable), disk("c", 50, installed)}, "cannot be read"},
		{"reinstall=1,erase,name=c", []Disk{disk("e", 6, unreadable), disk("c", 50, installed)}, "write c"},
		{"reinstall=1", []Disk{disk("e", 6, unreadable), disk("c", 50, unbooted)}, "write c"},
		{"auto", []Disk{disk("c", 50, unbooted)}, "keep c"},
		{"reinstall=1,erase", []Disk{disk("b", 9, installed), disk("c", 50, installed)}, "may replace only one"},
	} {
		rule, err := ParseRule(c.rule)
		if err != nil {
			t.Fatal(err)
		}
		d, present, err := rule.Choose(c.disks)
		got := map[bool]string{false: "write ", true: "keep "}[present] + d.Name
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || err != nil && present {
			t.Errorf("%s among %s: got %q, want %q", c.rule, fmt.Sprint(c.disks), got, c.want)
		}
	}
}

func TestErasingWaitsForLateDisks(t *testing.T) {
	for _, c := range []struct {
		use           use
		present, want bool
	}{
		{blank, false, true}, {unfinished, false, true}, {unbooted, false, true}, {installed, true, true},
		{occupied, false, false}, {installed, false, false},
	} {
		disks := []Disk{{use: c.use}}
		if got := Settled(disks[0], c.present, disks, disks); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
		if Settled(disks[0], c.present, []Disk{{holds: "an I/O error"}}, disks) {
			t.Errorf("%+v: settled although a disk has just changed", c)
		}
		if Settled(disks[0], c.present, nil, disks) {
			t.Errorf("%+v: settled although a disk has just appeared", c)
		}
	}
}
