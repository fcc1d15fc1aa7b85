package codec_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// randomConsent finds the flags by reflection, so that a flag without a row in the codec fails the test.
func randomConsent(random *rand.Rand) (c project.Consent) {
	for _, field := range reflect.ValueOf(&c).Elem().Fields() {
		if field.Kind() == reflect.Bool {
			field.SetBool(random.IntN(5) == 0)
		}
	}
	c.Adopt = oneOf(random, "", "", "old_shop")
	if c != (project.Consent{}) {
		c.Revision = 1 + random.IntN(12)
	}
	return c
}

func randomManifest(random *rand.Rand) project.Manifest {
	m := project.Manifest{Compose: project.Format, Source: "5", Unknown: oneOf(random, nil, []byte(`{"z":1,"a":[]}`))}
	m.DataNodes = oneOf(random, nil, map[string]project.DataNode{"0f": {Node: "n1"}, "f0": {Node: "n2"}})
	for i := range random.IntN(4) {
		e := project.Entry{Name: fmt.Sprint("s", i), Once: oneOf(random, false, true), DefinitionID: strings.Repeat("1", i+1)}
		e.Consent, e.IsSkipped = randomConsent(random), e.Once && oneOf(random, false, true)
		e.Unknown = oneOf(random, nil, []byte(`{"weight":2}`))
		m.Services = append(m.Services, e)
	}
	return m
}

func TestEveryManifestComesBack(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		m := randomManifest(random)
		require.True(t, project.IsManifest(m.Encode()))
		read, err := project.ParseManifest(m.Encode())
		require.NoError(t, err)
		require.Equal(t, m, read)
	}
}

func TestAChangedManifestKeepsWhatALaterReleaseHasAdded(t *testing.T) {
	m, err := project.ParseManifest([]byte(`{"compose":1,"source":"5","services":[{"name":"db","part":"1","weight":2}],"zone":"a"}`))
	require.NoError(t, err)
	require.NoError(t, m.SetConsents(project.Consents{KeepFiles: []string{"db"}}, nil, 3))
	const want = `{"compose":1,"source":"5","services":[{"name":"db","part":"1","weight":2}],` +
		`"homes":{"consent keep-files 1 3":{"node":"","machine":""}},"zone":"a"}`
	require.Equal(t, want, string(m.Encode()))
}

func TestAManifestIsRefusedOnlyForWhatItNeeds(t *testing.T) {
	_, err := project.ParseManifest([]byte(`{"compose":1,"source":"5","services":[],"zone":"a","needs":["zones"]}`))
	require.ErrorIs(t, err, codec.ErrLaterRelease)
	require.ErrorContains(t, err, `"zones"`)
}

func TestOutdatedAndUnknownConsentsPermitNothingAndKeepTheirBytes(t *testing.T) {
	const none = `{"node":"","machine":""}`
	const stored = `{"compose":1,"source":"5","services":[{"name":"db","once":true,"part":"1"}],"homes":{"consent downgrade 1 2":` + none +
		`,"consent empty-volumes 9 3":` + none + `,"consent later 1 3":` + none + `,"consent skip=db/00":` + none + `}}`
	m := decoded[project.Manifest](t, stored)
	require.Equal(t, project.Consent{Revision: 3}, m.Services[0].Consent)
	require.False(t, m.Services[0].IsSkipped)
	require.Empty(t, m.DataNodes)
	require.Equal(t, stored, encoded(t, m))
	require.NotContains(t, encoded(t, m.WithoutConsents()), "consent")

	m.Services[0].Consent = project.Consent{KeepFiles: true, Revision: 4}
	require.Contains(t, encoded(t, m), `"homes":{"consent keep-files 1 4":`+none+`}`)
}

func TestAConsentThatIsStoredUnderItsPlainKeyPermitsNothing(t *testing.T) {
	m := decoded[project.Manifest](t, `{"services":[{"name":"db","once":true,"part":"1","consent":{"downgrade":true,"revision":1},"skipped":true}]}`)
	require.Equal(t, project.Entry{Name: "db", Once: true, DefinitionID: "1"}, m.Services[0])
}
