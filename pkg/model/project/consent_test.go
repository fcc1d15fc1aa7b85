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
	require.NoError(t, m.SetConsents(Consents{ReplaceFiles: []string{"db"}}, nil, 2))
	second := m.Encode()
	m, err := ParseManifest(second)
	require.NoError(t, err)
	require.Equal(t, Consent{ReplaceFiles: true, Revision: 2}, m.Services[0].Consent)
	require.Zero(t, m.Services[1].Consent)

	require.NoError(t, m.SetConsents(Consents{ReplaceFiles: []string{"db"}}, nil, 3))
	require.NotEqual(t, second, m.Encode(), "the nodes would get no turn")
	require.NoError(t, m.SetConsents(Consents{}, nil, 4))
	require.Equal(t, plain, m.Encode())

	require.ErrorContains(t, m.SetConsents(Consents{KeepFiles: []string{"bd"}}, nil, 5), `--keep-files: the project has no service "bd"`)
	require.ErrorContains(t, m.SetConsents(Consents{KeepFiles: []string{"db"}, ReplaceFiles: []string{"db"}}, nil, 5), "either")
}

func TestEveryConsentReachesItsService(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, DefinitionID: "1"}, Entry{Placement: Placement{Name: "web"}, DefinitionID: "12"}
	m, names := Manifest{Services: []Entry{db, web}}, []string{"db"}
	require.NoError(t, m.SetConsents(Consents{ShareData: names, SplitData: names, Downgrade: names, Adopt: "old_shop"}, nil, 2))
	require.Equal(t, Consent{ShareData: true, SplitData: true, Downgrade: true, Adopt: "old_shop", Revision: 2}, m.Services[0].Consent)
	require.Equal(t, Consent{Adopt: "old_shop", Revision: 2}, m.Services[1].Consent)
	require.ErrorContains(t, m.SetConsents(Consents{Adopt: "a/../b"}, nil, 3), "cannot adopt")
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
		require.NoError(t, m.SetConsents(given, nil, 2))
		require.Equal(t, want, m.Services[0].Consent)
		require.Zero(t, m.Services[1].Consent)

		text, err = json.Marshal(Assigned{Consent: want})
		require.NoError(t, err)
		var assigned Assigned
		require.NoError(t, json.Unmarshal(text, &assigned))
		require.Equal(t, want, assigned.Consent)
	}
}
