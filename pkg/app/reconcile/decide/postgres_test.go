package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestPostgresStartsOnlyOnTheDataOfItsMajorVersion(t *testing.T) {
	const before, since, command = mountBefore18 + "=data", mountSince18 + "=data", "run 'appctl deploy --upgrade-database db'"
	postgres := func(major string, mounts ...string) spec.Service {
		s := service("db", mounts...)
		s.Postgres, s.Image = major, spec.Image{Name: "postgres:" + major, ID: major}
		return s
	}
	with := func(s spec.Service, edit func(*spec.Service)) spec.Service {
		edit(&s)
		return s
	}
	consent := func(c project.Consent) func(*spec.Service) { return func(s *spec.Service) { s.Consent = c } }
	old := postgres("16", before)
	for name, test := range map[string]struct {
		now, next spec.Service
		refusal   string
	}{
		"a minor version":           {old, with(old, func(s *spec.Service) { s.Image.ID = "newer" }), ""},
		"a major version":           {old, postgres("17", before), "on the volume data, which has the data of version 16; " + command},
		"from 9.6":                  {postgres("9.6", before), old, command},
		"18 at the old mount":       {old, postgres("18", before), "change its mount from /var/lib/postgresql/data to /var/lib/postgresql,"},
		"18 with PGDATA":            {old, with(postgres("18", before), func(s *spec.Service) { s.NamedTargets = []string{mountBefore18} }), "16; " + command},
		"18 at the new mount":       {old, postgres("18", since), "16; " + command},
		"only the mount moves":      {old, postgres("16", since, mountBefore18+"="), ""},
		"a way back":                {postgres("17", before), old, "'appctl restore -p shop --undo'"},
		"the upgrade":               {old, with(postgres("18", since), consent(project.Consent{Arriving: true})), ""},
		"the upgrade, at old mount": {old, with(postgres("18", before), consent(project.Consent{Arriving: true})), "change its mount"},
		"the data is given up":      {old, with(postgres("17", mountBefore18+"=new"), consent(project.Consent{EmptyVolumes: true})), ""},
		"the image converts it":     {old, with(postgres("17", before), consent(project.Consent{Downgrade: true})), ""},
		"a migration":               {old, with(postgres("17", before), func(s *spec.Service) { s.Once = true }), ""},
		"a reader":                  {postgres("16", before+":ro"), postgres("17", before+":ro"), ""},
	} {
		f := trialOf(test.next)
		runs(f, test.now)
		f.Preview, f.Postgres = true, map[string][]string{"volume:data": {test.now.Postgres}}
		if refusal := planOf(t, f).Refusal(); test.refusal == "" {
			require.NoError(t, refusal, name)
		} else {
			require.ErrorContains(t, refusal, test.refusal, name)
		}
	}
}
