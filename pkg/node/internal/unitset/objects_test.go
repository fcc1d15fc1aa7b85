package unitset

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWhichObjectsAreCreatedAgain(t *testing.T) {
	const bind, stays, again = "[Volume]|Type=none|Options=bind|Device=/new", "it stays", ""
	oldBind := map[string]string{"type": "none", "o": "bind", "device": "/old"}
	for name, c := range map[string]struct {
		file, before, after string
		found               Found
		want                string
	}{
		"an empty volume":             {"v.volume", "[Volume]", bind, Found{Users: []string{"systemd-a"}}, again},
		"a volume with data":          {"v.volume", "[Volume]", bind, Found{MayHaveData: true}, "may have data"},
		"a label of such a volume":    {"v.volume", "[Volume]", "[Volume]|Label=a=b", Found{MayHaveData: true}, "may have data"},
		"one that was never changed":  {"v.volume", bind, "[Volume]", Found{MayHaveData: true}, stays},
		"one that a new file adopts":  {"v.volume", "", "[Volume]", Found{Options: oldBind}, stays},
		"one that a group has left":   {"v.volume", "", bind, Found{Options: oldBind}, again},
		"a changed network":           {"v.network", "[Network]", "[Network]|Internal=true", Found{Users: []string{"systemd-a"}}, again},
		"one with another container":  {"v.network", "[Network]", "[Network]|Internal=true", Found{Users: []string{"systemd-a", "mine"}}, "the container mine uses it"},
		"a network that fits":         {"v.network", "", "[Network]|Subnet=10.1.0.0/24", Found{Driver: "bridge", Subnets: []string{"10.1.0.0/24"}}, stays},
		"one with an old label":       {"v.network", "", "[Network]|Label=a=2", Found{Driver: "bridge", Labels: map[string]string{"a": "1"}}, again},
		"a network that was internal": {"v.network", "", "[Network]", Found{Driver: "bridge", Internal: true}, again},
	} {
		t.Run(name, func(t *testing.T) {
			present := files{"q/a.container": container}
			if c.before != "" {
				present["q/"+c.file] = c.before
			}
			before := load(present, nil)
			changed := ChangedObjects(before, load(present, files{"q/" + c.file: c.after}))
			require.Len(t, changed, 1)
			assert.Equal(t, "systemd-v", changed[0].Name)
			assert.Empty(t, ChangedObjects(before, before))
			require.Equal(t, c.want != stays, changed[0].IsOutdated(c.found))
			if obstacle := changed[0].Obstacle(c.found, before, []string{"a.service"}); c.want == again {
				assert.Empty(t, obstacle)
			} else if c.want != stays {
				assert.Contains(t, obstacle, c.want)
			}
		})
	}
}

func TestWhatAContainersOwnCommandCreatesIsNoObject(t *testing.T) {
	own := files{"q/a.container": container + "|[Service]|ExecStartPre=-/usr/bin/podman network create -d macvlan lan"}
	assert.Empty(t, ChangedObjects(load(nil, nil), load(nil, own)))
}
