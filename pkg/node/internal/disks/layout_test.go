package disks

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
)

func TestArrange(t *testing.T) {
	table := gpt.New(gpt.GUID{1}, 100<<20, 512)
	const first = `[{"label":"a","sizeMiB":10},{"label":"b","number":1,"startMiB":80},{"label":"c"}]`
	for _, step := range [][2]string{
		{first, "1b:80+19 2a:1+10 3c:11+69 <nil>"},
		{first, "1b:80+19 2a:1+10 3c:11+69 <nil>"},
		{`[{"label":"d"}]`, "does not fit"},
		{`[{"number":2,"sizeMiB":5}]`, "partition 2 exists and differs"},
		{`[{"number":2,"shouldExist":false}]`, "partition 2 exists and differs"},
		{`[{"number":2,"label":"e","wipePartitionEntry":true},{"number":3,"shouldExist":false,"wipePartitionEntry":true}]`, "1b:80+19 2e:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":10,"wipePartitionEntry":true}]`, "1b:80+19 2:1+10 <nil>"},
		{`[{"number":2,"wipePartitionEntry":true}]`, "1b:80+19 2:1+10 <nil>"},
		{`[{"number":2,"sizeMiB":0}]`, "partition 2 exists and differs"},
		{`[{"number":2,"sizeMiB":0,"wipePartitionEntry":true}]`, "1b:80+19 2:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":0},{"number":1,"sizeMiB":0}]`, "1b:80+19 2:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":0,"wipePartitionEntry":true},{"number":1,"shouldExist":false,"wipePartitionEntry":true}]`, "2:1+98 <nil>"},
		{`[{"label":"rest"},{"number":2,"sizeMiB":8,"wipePartitionEntry":true}]`, "1rest:9+90 2:1+8 <nil>"},
	} {
		var wanted []types.Partition
		if err := json.Unmarshal([]byte(step[0]), &wanted); err != nil {
			t.Fatal(err)
		}
		got, err := "", arrange(table, wanted)
		for _, p := range table.Partitions {
			got += fmt.Sprintf("%d%s:%d+%d ", p.Number, p.Name, p.Start>>20, p.Size>>20)
		}
		if got += fmt.Sprint(err); !strings.Contains(got, step[1]) {
			t.Errorf("%s gave %s, want %s", step[0], got, step[1])
		}
	}
}

func TestNeedsFormat(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	if err := errors.Join(err, mkfs.Swap(f, 4<<20, mkfs.Options{Label: "old"})); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	for _, c := range []struct {
		format, label         string
		wipe, create, refused bool
	}{
		{format: "swap"},
		{format: "swap", label: "old"},
		{format: "swap", label: "new", refused: true},
		{format: "ext4", refused: true},
		{format: "ext4", wipe: true, create: true},
	} {
		if create, err := needsFormat(f, types.Filesystem{Format: &c.format, Label: &c.label, WipeFilesystem: &c.wipe}); create != c.create || (err != nil) != c.refused {
			t.Errorf("%+v: %v, %v", c, create, err)
		}
	}
}
