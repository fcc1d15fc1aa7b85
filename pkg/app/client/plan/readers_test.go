package plan

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestThePlanNamesTheFilesWhoseReadersChange(t *testing.T) {
	stateOf := func(dir, file fs.FileMode, owners map[string]project.Owner) State {
		s := project.Service{Name: "web", Files: []project.File{
			{Path: "project/www", Mode: fs.ModeDir | dir}, {Path: "project/www/page", Mode: 0o644}, {Path: "secrets/key", Mode: file},
		}}
		s.Owners = owners
		return State{Name: "shop", Services: []Service{{Service: s, Nodes: []string{"n1"}}}}
	}
	open, closed := stateOf(0o755, 0o444, nil), stateOf(0o750, 0o640, nil)
	const names = "./www, the secret key"
	require.Equal(t, []Risk{{Kind: FilesClosed, Service: "web", Object: names}}, risksOfReaders(Facts{Now: open, Wanted: closed}))
	require.Equal(t, []Risk{{Kind: FilesOpened, Service: "web", Object: names}}, risksOfReaders(Facts{Now: closed, Wanted: open}))
	require.Empty(t, risksOfReaders(Facts{Wanted: closed}), "a new service loses nothing")

	closedByOwners := stateOf(0o755, 0o644, map[string]project.Owner{"project/www": {UID: 70, Perm: 0o750}, "secrets/key": {UID: 70, Perm: 0o640}})
	require.Empty(t, risksOfReaders(Facts{Now: closedByOwners, Wanted: closed}), "release 0.8.0 has these modes only in the owners")

	deploy := Intent{Verb: Deploy}
	require.Equal(t, "takes away the right to read "+names, Make(Facts{Now: open, Wanted: closed}, deploy).Consent(deploy).Risk)
}
