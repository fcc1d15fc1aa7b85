package project

import (
	"encoding/json"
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

func TestArrivingIsOverridesOnlyToEarlierReleases(t *testing.T) {
	db, web := Entry{Placement: Placement{Name: "db"}, Part: "1"}, Entry{Placement: Placement{Name: "web"}, Part: "12"}
	names := []string{"db"}
	require.False(t, Consents{Arriving: names}.IsZero())
	for _, c := range []struct {
		given          Consents
		exact, earlier Consent
	}{
		{Consents{}, Consent{}, Consent{EmptyVolumes: true, KeepFiles: true, Downgrade: true}},
		{Consents{EmptyVolumes: names}, Consent{EmptyVolumes: true}, Consent{EmptyVolumes: true, KeepFiles: true, Downgrade: true}},
		{Consents{ReplaceFiles: names}, Consent{ReplaceFiles: true}, Consent{EmptyVolumes: true, ReplaceFiles: true, Downgrade: true}},
	} {
		c.given.Arriving, c.exact.Arriving, c.earlier.Arriving = names, true, true

		text, err := json.Marshal(Outline{Consents: c.given})
		require.NoError(t, err)
		var outline Outline
		require.NoError(t, json.Unmarshal(text, &outline))
		require.Equal(t, c.given, outline.Consents)
		var earlierOutline struct{ Consents plainConsents }
		require.NoError(t, json.Unmarshal(text, &earlierOutline))
		require.Equal(t, c.earlier, Consents(earlierOutline.Consents).Of("db"))

		c.exact.Revision, c.earlier.Revision = 2, 2
		m := Manifest{Services: []Entry{db, web}}
		require.NoError(t, m.SetConsents(c.given, 2))
		require.Equal(t, c.exact, m.ConsentOf(db))
		require.Zero(t, m.ConsentOf(web))
		for key, isStored := range map[string]bool{"empty-volumes": true, "downgrade": true, "keep-files": c.earlier.KeepFiles} {
			_, found := m.Homes["consent "+key+" 1 2"]
			require.Equal(t, isStored, found, key)
		}

		text, err = json.Marshal(Assigned{Consent: c.exact})
		require.NoError(t, err)
		var assigned Assigned
		require.NoError(t, json.Unmarshal(text, &assigned))
		require.Equal(t, c.exact, assigned.Consent)
		var afterFallback struct{ Consent plainConsent }
		require.NoError(t, json.Unmarshal(text, &afterFallback))
		require.Equal(t, c.earlier, Consent(afterFallback.Consent))
	}
}

func TestTheConsentsOfAnEarlierClientStayAsTheyAre(t *testing.T) {
	var outline Outline
	require.NoError(t, json.Unmarshal([]byte(`{"Consents": {"EmptyVolumes": ["db"], "KeepFiles": ["db"]}}`), &outline))
	require.Equal(t, Consent{EmptyVolumes: true, KeepFiles: true}, outline.Consents.Of("db"))
}
