package disks

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

func TestArrange(t *testing.T) {
	table := gpt.New(gpt.GUID{1}, 100<<20, 512)
	const first = `[{"label":"a","sizeMiB":10},{"label":"b","number":1,"startMiB":80},{"label":"c"}]`
	for _, step := range [][2]string{
		{first, "1b:80+19 2a:1+10 3c:11+69 <nil>"},
		{first, "1b:80+19 2a:1+10 3c:11+69 <nil>"},
		{`[{"label":"d"}]`, "does not fit"},
		{`[{"number":2,"sizeMiB":5}]`, "partition 2 exists and differs"},
		{`[{"number":2,"startMiB":2}]`, "partition 2 exists and differs"},
		{`[{"number":2,"guid":"00112233-4455-6677-8899-aabbccddeeff"}]`, "partition 2 exists and differs"},
		{`[{"number":2,"typeGuid":"00112233-4455-6677-8899-aabbccddeeff"}]`, "partition 2 exists and differs"},
		{`[{"number":2,"shouldExist":true,"wipePartitionEntry":true}]`, "1b:80+19 2a:1+10 3c:11+69 <nil>"},
		{`[{"number":2,"shouldExist":false}]`, "partition 2 exists and differs"},
		{`[{"number":2,"label":"e","wipePartitionEntry":true},{"number":3,"shouldExist":false,"wipePartitionEntry":true}]`, "1b:80+19 2e:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":10,"wipePartitionEntry":true}]`, "1b:80+19 2:1+10 <nil>"},
		{`[{"number":2,"wipePartitionEntry":true}]`, "1b:80+19 2:1+10 <nil>"},
		{`[{"number":2,"sizeMiB":0}]`, "partition 2 exists and differs"},
		{`[{"number":2,"sizeMiB":0,"wipePartitionEntry":true}]`, "1b:80+19 2:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":0},{"number":1,"sizeMiB":0}]`, "1b:80+19 2:1+79 <nil>"},
		{`[{"number":2,"sizeMiB":0,"wipePartitionEntry":true},{"number":1,"shouldExist":false,"wipePartitionEntry":true}]`, "2:1+98 <nil>"},
		{`[{"number":2,"sizeMiB":10,"wipePartitionEntry":true}]`, "2:1+10 <nil>"},
		{`[{"number":2,"sizeMiB":20,"resize":true}]`, "2:1+20 <nil>"},
		{`[{"number":2,"sizeMiB":19,"resize":true}]`, "would lose data"},
		{`[{"number":2,"sizeMiB":99,"resize":true}]`, "it can grow to 98 MiB"},
		{`[{"number":2,"label":"other","sizeMiB":30,"resize":true}]`, "partition 2 exists and differs"},
		{`[{"number":2,"sizeMiB":0,"resize":true}]`, "2:1+98 <nil>"},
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
	old := contents{Content: blkid.Content{Type: "xfs", Label: "old", UUID: "ab"}}
	for _, c := range []struct {
		held                  contents
		format, label, uuid   string
		wipe, create, refused bool
	}{
		{held: contents{}, format: "xfs", create: true},
		{held: old, format: "xfs"},
		{held: old, format: "xfs", label: "old", uuid: "AB"},
		{held: old, format: "xfs", label: "new", refused: true},
		{held: old, format: "xfs", uuid: "cd", refused: true},
		{held: old, format: "ext4", refused: true},
		{held: old, format: "none", refused: true},
		{held: old, format: "ext4", wipe: true, create: true},
		{held: contents{Content: old.Content, unfinished: true}, format: "xfs", create: true},
		{held: contents{Content: blkid.Content{Table: "gpt"}}, format: "xfs", refused: true},
		{held: contents{member: &member{}}, format: "xfs", refused: true},
	} {
		create, err := needsFormat(c.held, types.Filesystem{Format: &c.format, Label: &c.label, UUID: &c.uuid, WipeFilesystem: &c.wipe})
		if create != c.create || (err != nil) != c.refused {
			t.Errorf("%+v: %v, %v", c, create, err)
		}
	}
}
