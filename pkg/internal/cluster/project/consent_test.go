package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAConsentIsForOneServiceOfOneRevision(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, Part: "1"}, Entry{Placement: Placement{Name: "web"}, Part: "12"}
	m := Manifest{Compose: Format, Services: []Entry{db, web}, Homes: map[string]Home{"hash": {Node: "n1"}}}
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
	db, web := Entry{Placement: Placement{Name: "db"}, Part: "1"}, Entry{Placement: Placement{Name: "web"}, Part: "12"}
	m, names := Manifest{Services: []Entry{db, web}}, []string{"db"}
	require.NoError(t, m.SetConsents(Consents{ShareData: names, SplitData: names, Downgrade: names, Adopt: "old_shop"}, 2))
	require.Equal(t, Consent{ShareData: true, SplitData: true, Downgrade: true, Adopt: "old_shop", Revision: 2}, m.ConsentOf(db))
	require.Equal(t, Consent{Adopt: "old_shop", Revision: 2}, m.ConsentOf(web))
	require.ErrorContains(t, m.SetConsents(Consents{Adopt: "a/../b"}, 3), "cannot adopt")
}
