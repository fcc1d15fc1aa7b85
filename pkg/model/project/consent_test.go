package project

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAConsentIsForOneServiceOfOneRevision(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, DefinitionID: "1"}, Entry{Placement: Placement{Name: "web"}, DefinitionID: "12"}
	m := Manifest{Compose: Format, Services: []Entry{db, web}, DataNodes: map[string]DataNode{"hash": {Node: "n1"}}}
	plain := m.Encode()
	require.NoError(t, m.SetConsents(Consents{ReplaceFiles: []string{"db"}}, 2))
	second := m.Encode()
	m, err := ParseManifest(second)
	require.NoError(t, err)
	require.Equal(t, Consent{ReplaceFiles: true, Revision: 2}, m.ConsentOf(db))
	require.Zero(t, m.ConsentOf(web))

	require.NoError(t, m.SetConsents(Consents{ReplaceFiles: []string{"db"}}, 3))
	require.NotEqual(t, second, m.Encode(), "the nodes would get no turn")
	require.NoError(t, m.SetConsents(Consents{}, 4))
	require.Equal(t, plain, m.Encode())

	require.ErrorContains(t, m.SetConsents(Consents{KeepFiles: []string{"bd"}}, 5), `--keep-files: the project has no service "bd"`)
	require.ErrorContains(t, m.SetConsents(Consents{KeepFiles: []string{"db"}, ReplaceFiles: []string{"db"}}, 5), "either")
}

func TestEveryConsentReachesItsService(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, DefinitionID: "1"}, Entry{Placement: Placement{Name: "web"}, DefinitionID: "12"}
	m, names := Manifest{Services: []Entry{db, web}}, []string{"db"}
	require.NoError(t, m.SetConsents(Consents{ShareData: names, SplitData: names, Downgrade: names, Adopt: "old_shop"}, 2))
	require.Equal(t, Consent{ShareData: true, SplitData: true, Downgrade: true, Adopt: "old_shop", Revision: 2}, m.ConsentOf(db))
	require.Equal(t, Consent{Adopt: "old_shop", Revision: 2}, m.ConsentOf(web))
	require.ErrorContains(t, m.SetConsents(Consents{Adopt: "a/../b"}, 3), "cannot adopt")
}

func TestArrivingPermitsNothing(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, DefinitionID: "1"}, Entry{Placement: Placement{Name: "web"}, DefinitionID: "12"}
	names := []string{"db"}
	require.False(t, Consents{Arriving: names}.IsZero())
	for want, given := range map[Consent]Consents{
		{Arriving: true, Revision: 2}:                     {Arriving: names},
		{Arriving: true, Revision: 2, EmptyVolumes: true}: {Arriving: names, EmptyVolumes: names},
		{Arriving: true, Revision: 2, ReplaceFiles: true}: {Arriving: names, ReplaceFiles: names},
	} {
		text, err := json.Marshal(Outline{Consents: given})
		require.NoError(t, err)
		var outline Outline
		require.NoError(t, json.Unmarshal(text, &outline))
		require.Equal(t, given, outline.Consents)

		m := Manifest{Services: []Entry{db, web}}
		require.NoError(t, m.SetConsents(given, 2))
		require.Equal(t, want, m.ConsentOf(db))
		require.Zero(t, m.ConsentOf(web))

		text, err = json.Marshal(Assigned{Consent: want})
		require.NoError(t, err)
		var assigned Assigned
		require.NoError(t, json.Unmarshal(text, &assigned))
		require.Equal(t, want, assigned.Consent)
	}
}

func TestTheOverridesThatRelease080AddsToArrivingDoNotCount(t *testing.T) {
	want := Consent{Arriving: true, EmptyVolumes: true, Revision: 2}
	m := Manifest{DataNodes: map[string]DataNode{}}
	for _, option := range []string{"arriving", "empty-volumes", "keep-files", "downgrade", "exact=arriving", "exact=empty-volumes"} {
		m.DataNodes["consent "+option+" 1 2"] = DataNode{}
	}
	require.Equal(t, want, m.ConsentOf(Entry{DefinitionID: "1"}))

	const stored = `{"emptyVolumes": true, "keepFiles": true, "downgrade": true, "revision": 2, "arriving": true,
		"exact": {"emptyVolumes": true, "revision": 2, "arriving": true}}`
	var consent Consent
	require.NoError(t, json.Unmarshal([]byte(stored), &consent))
	require.Equal(t, want, consent)

	const sent = `{"EmptyVolumes": ["db"], "KeepFiles": ["db"], "Downgrade": ["db"], "Arriving": ["db"], "Exact": {"Arriving": ["db"]}}`
	var consents Consents
	require.NoError(t, json.Unmarshal([]byte(sent), &consents))
	require.Equal(t, Consent{Arriving: true}, consents.Of("db"))
}
