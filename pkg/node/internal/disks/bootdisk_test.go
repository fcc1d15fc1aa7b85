package disks

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	"github.com/stretchr/testify/require"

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
		{`[{"number":4,"sizeMiB":2000,"resize":true}]`, "6STATE:501+2000(fixed) []"},
		{`[{"number":7,"sizeMiB":5,"resize":true}]`, "6STATE:501+19493 7:19994+5 []"},
		{`[{"label":"a"},{"number":7,"label":"b","sizeMiB":5}]`, "6STATE:501+8192 7b:8693+5 8a:8698+11301 []"},
		{`[{"label":"a","shouldExist":false}]`, "6STATE:501+19498 []"},
		{`[{"label":"ROOT","sizeMiB":1024,"wipePartitionEntry":true}]`, "6STATE:501+1024(fixed) []"},
		{`[{"label":"root","sizeMiB":1023}]`, "its filesystem has 1024 and cannot shrink"},
		{`[{"label":"a","sizeMiB":19000}]`, "cannot shrink"},
		{`[{"label":"a","startMiB":200}]`, "cannot shrink"},
		{`[{"label":"root","sizeMiB":19499}]`, "the disk has 19498 for it"},
		{`[{"label":"root","sizeMiB":4000},{"label":"a","startMiB":3000}]`, "does not fit"},
		{`[{"label":"root","startMiB":600}]`, "only the size"},
		{`[{"label":"root","guid":"00112233-4455-6677-8899-aabbccddeeff"}]`, "only the size"},
		{`[{"label":"root","typeGuid":"0fc63daf-8483-4772-8e79-3d69d8477de4"}]`, "only the size"},
		{`[{"label":"STATE","shouldExist":false,"wipePartitionEntry":true}]`, "only the size"},
		{`[{"number":4,"shouldExist":false,"wipePartitionEntry":true}]`, "belongs to the system"},
		{`[{"number":6,"sizeMiB":5,"wipePartitionEntry":true}]`, "belongs to the system"},
		{`[{"label":"ROOT-B","sizeMiB":5,"wipePartitionEntry":true}]`, "a partition of the system"},
		{`[{"label":"a","typeGuid":"c12a7328-f81f-11d2-ba4b-00a0c93ec93b"}]`, "may have this type"}, // ESP
		{`[{"label":"a","typeGuid":"4f68bce3-e8cd-4db1-96e7-fbcaf984b709"}]`, "may have this type"}, // root
		{`[{"label":"a","typeGuid":"2c7357ed-ebd2-46d9-aec1-23d437ec2bf5"}]`, "may have this type"}, // verity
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

func TestArrangeBootDiskNeedsState(t *testing.T) {
	_, err := arrangeBootDisk(bootTable(t), stateNumber+1, 1<<30, nil)
	refused(t, err, "cannot find STATE")
}

func TestArrangeBootDiskLeavesFreeSpaceFree(t *testing.T) {
	table := bootTable(t)
	table.Partitions[stateNumber-1].Size = 2000 << 20
	before := describe(table.Partitions)
	_, err := arrangeBootDisk(table, stateNumber, 1<<30, nil)
	if got := describe(table.Partitions); err != nil || got != before {
		t.Errorf("got %s, %v", got, err)
	}
}

// No config gets as far as this guard, so the test edits the table itself.
func TestWhichTablesKeepTheSystem(t *testing.T) {
	extraAt := func(start int64) func(*gpt.Table) {
		return func(table *gpt.Table) {
			table.Partitions = append(table.Partitions, gpt.Partition{Number: 7, Type: gpt.GUID{7}, ID: gpt.GUID{7}, Start: start << 20, Size: 1 << 20})
		}
	}
	for name, c := range map[string]struct {
		edit    func(*gpt.Table)
		refusal string
	}{
		"an extra behind STATE": {extraAt(3000), ""},
		"an extra before STATE": {extraAt(500), "partition 7 must lie behind STATE"},
		"a deleted slot":        {func(table *gpt.Table) { table.Partitions = slices.Delete(table.Partitions, 3, 4) }, "partition 4 belongs to the system"},
		"a renamed ESP":         {func(table *gpt.Table) { table.Partitions[0].Name = "a" }, "partition 1 belongs to the system"},
		"a shrunken STATE":      {func(table *gpt.Table) { table.Partitions[5].Size /= 2 }, "partition 6 belongs to the system"},
	} {
		t.Run(name, func(t *testing.T) {
			table := bootTable(t)
			table.Partitions[4].Size, table.Partitions[5].Size = 50<<20, 2000<<20 // leaves space on both sides of STATE
			system := slices.Clone(table.Partitions)
			c.edit(table)
			err := checkSystemKept(table, system, system[stateNumber-1])
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			refused(t, err, c.refusal)
		})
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
