package succession

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func recordsOf(state datarecord.State) datarecord.Groups {
	return datarecord.Groups{"shop": {"db": {Places: []datarecord.Entry{{Name: "/var/mnt/data/db", MountPoint: "/var/mnt/data", State: state}}}}}
}

func TestARecoveryRecordsItsDebtsBeforeAnythingCanStart(t *testing.T) {
	f := RestoreFacts{Records: recordsOf(datarecord.Present), Debts: recordsOf(datarecord.Owed)}
	p := MakeRestore(f)
	require.Equal(t, Step{Action: Owe, Debts: f.Debts}, p.Steps[2])
	require.Equal(t, WriteJournal, p.Steps[3].Action)
	require.Contains(t, strings.Join(p.Notes, "\n"), "--without-disk /var/mnt/data")

	f.WithoutDisks = []string{"/var/mnt/data/"}
	p = MakeRestore(f)
	require.Empty(t, p.Steps[2].Debts["shop"].Disks())
	require.True(t, p.Steps[2].Debts["shop"]["db"].Owes())
	require.Empty(t, p.Notes)

	f.WithoutDisks = []string{"/var/mnt"}
	require.ErrorContains(t, MakeRestore(f).Refusal, "--without-disk takes /var/mnt/data")
}

func TestAGroupIsNotBackWhileItsDataIsOwed(t *testing.T) {
	for state, want := range map[GroupState]bool{
		{}:                                   true,
		{IsPending: true}:                    false,
		{IsPending: true, HasRevision: true}: true,
		{IsPending: true, HasRevision: true, Owes: true}:         false,
		{IsPending: true, HasRevision: true, IsRolling: true}:    false,
		{IsPending: true, HasRevision: true, IsUnrestored: true}: false,
		{IsPending: true, IsIdle: true}:                          true,
		{IsPending: true, IsDeleted: true}:                       true,
		{IsPending: true, IsDeleted: true, Owes: true}:           false,
	} {
		require.Equal(t, want, state.IsBack(), "%+v", state)
	}
}

func TestDataInAContainerKeepsTheOldNodeUntilItIsGivenUp(t *testing.T) {
	f := cluster(application("shop", onOld, service("web")))
	f.Old.Stored = []project.Stored{{Group: "shop", Kind: project.InContainer, Name: "/app/db.sqlite in web", Services: []string{"web"}, Bytes: 1 << 20}}
	p := Make(f)
	require.NotContains(t, actions(p), MoveApplications)
	require.ErrorContains(t, p.Obstacles(), "--empty-volumes shop/web")

	f.GivenUp = []string{"shop/web"}
	p = Make(f)
	require.Equal(t, []Action{MoveApplications, Remove}, actions(p))
	require.Equal(t, []string{"web"}, shown(p)[0].Moves[0].GivenUp)

	f.GivenUp = []string{"shop/db"}
	require.ErrorContains(t, Make(f).Refusal, `has no "shop/db"`)
}

func TestTheOldNodeStaysUntilTheNewOneHasARecordOfTheData(t *testing.T) {
	db := withData(service("db"))
	db.Nodes = []string{"new"}
	f := cluster(application("shop", project.NameLabel+"=new", db))
	f.Old.Stored = []project.Stored{{Group: "shop", Name: "shop_data", Services: []string{"db"}, Leftover: true}}
	for at, records := range []datarecord.Groups{{}, recordsOf(datarecord.Owed), recordsOf(datarecord.Present), nil} {
		f.New.Records = records
		p := Make(f)
		stays := slices.ContainsFunc(p.Stays, func(why string) bool { return strings.Contains(why, "new has no record") })
		require.Equal(t, at < 2, stays, records)
	}
	f.New.Records, f.Groups[0].Services[0].OnlyReads = datarecord.Groups{}, true
	require.Empty(t, Make(f).Stays, "it has written to the volume once, and no node records a reader")
}

func TestAGroupIsOwedASharedPlaceUntilItsTurn(t *testing.T) {
	f := restoreFacts(savedApplication("files"), savedApplication("shop", "files"))
	f.Debts, f.OwnDebts = recordsOf(datarecord.Owed), datarecord.Groups{"shop": {}}
	var got []datarecord.Groups
	for _, step := range MakeRestore(f).Steps {
		if step.Debts != nil {
			require.Equal(t, "lost", step.Loss)
			got = append(got, step.Debts)
		}
	}
	require.Equal(t, []datarecord.Groups{f.Debts, f.OwnDebts}, got)
}
