package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
)

func sharedLoss(t *testing.T) *loss {
	l := newLoss(t)
	l.app("a", "", storeWith("common"))
	l.app("b", "", storeWith("common"))
	l.save("1", "a", "db", 1, 3)
	l.save("2", "b", "db", 2, 3)
	return l
}

func TestAPlaceThatAnotherApplicationRestoresIsOwedToo(t *testing.T) {
	c := sharedLoss(t).plan()
	want := datarecord.Group{"db": {Loss: "old", Places: []datarecord.Entry{{Name: "the volume common", Target: "/data", State: datarecord.Owed}}}}
	all, own := c.Debts(c.Find("a"), "old", nil, false)
	require.Equal(t, []datarecord.Group{want, want}, []datarecord.Group{all, own})
	all, own = c.Debts(c.Find("b"), "old", nil, false)
	require.Equal(t, []datarecord.Group{want, {}}, []datarecord.Group{all, own})
}

func TestAnApplicationThatIsGivenUpFillsNoSharedPlace(t *testing.T) {
	l := sharedLoss(t)
	l.to.Back = map[string]bool{"a": true}
	require.Empty(t, l.plan().Find("b").Sources)
	l.to.Back["a"] = false
	require.Equal(t, []string{"2"}, sourcesOf(l.plan().Find("b")))
}

func TestADebtHasTheDiskOfAPlaceWhoseRecordLacksMoreValues(t *testing.T) {
	db := service("db", "1").mounting("rows", "/var/lib/postgresql")
	known := datarecord.Service{Places: []datarecord.Entry{{Name: "the volume rows", Target: "/var/lib/[redacted]ql", MountPoint: "/mnt"}}}
	require.Equal(t, "/mnt", LostPlaces(db.Service, known)[0].MountPoint)
}
