package starter

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheServiceOfAProcess(t *testing.T) {
	for cgroups, want := range map[string]string{
		"0::/system.slice/web.service\n":                                    "web.service",
		"0::/system.slice/system-web.slice/web@a.service/payload\n":         "web@a.service",
		"3:cpu:/other.service\n1:name=systemd:/system.slice/_cpu.service\n": "cpu.service",
		"0::/user.slice/user-1.slice/user@1.service/app.slice/a.service\n":  "user@1.service",
		"0::/user.slice/user-1.slice/session-3.scope\n":                     "",
		"": "",
	} {
		require.Equal(t, want, serviceIn(cgroups), cgroups)
	}
}

func TestCommandsThatStartAContainer(t *testing.T) {
	for text, want := range map[string]bool{
		"ExecStart=/usr/bin/docker start -a web":                        true,
		"ExecStartPre=-box container start web":                         true,
		"ExecStart=/usr/bin/podman run --rm \\\n  --name=%N nginx":      true,
		`ExecStart=/bin/sh -c 'docker rm web; docker run --name web a'`: true,
		"ExecStart=/usr/bin/docker run --name other web":                false,
		"ExecStart=/usr/bin/docker exec web backup":                     false,
		`ExecStart=/bin/sh -c 'docker start db && docker logs web'`:     false,
		"#ExecStart=/usr/bin/docker start web":                          false,
		"ExecStart=/usr/bin/systemctl start web":                        false,
	} {
		require.Equal(t, want, starts("web.service", text, "web"), text)
	}
}

func TestOnlyWhatWouldStartAContainerKeepsIt(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(root+name), 0o700))
		require.NoError(t, os.WriteFile(root+name, []byte(text), 0o700))
	}
	t.Setenv("PATH", root+"/bin")
	write("/var/lib/corebox/config/groups.json", `{"notes": {"record": {"written": {"/etc/notes.container": "1"}}}}`)
	for properties, want := range map[string]string{
		"ActiveState=active": "'systemctl disable --now a.service'",
		"ActiveState=inactive\nWantedBy=multi-user.target":    "a.service would start it again",
		"ActiveState=inactive\nTriggeredBy=a.timer":           "'systemctl disable --now a.service a.timer'",
		"ActiveState=active\nSourcePath=/etc/a.container":     "move /etc/a.container to n2",
		"ActiveState=active\nSourcePath=/etc/notes.container": "'nodectl group set notes --selector LABELS'",
		"ActiveState=failed":                                  "",
		"ActiveState=active\nLoadState=not-found":             "",
	} {
		write("/bin/systemctl", "#!/bin/sh\necho 'Id=a.service\nLoadState=loaded\n"+properties+"'\n")
		err := Check(t.Context(), root, Container{Name: "web", StartedBy: "a.service"}, "n2")
		if want == "" {
			require.NoError(t, err, properties)
		} else {
			require.ErrorContains(t, err, want)
		}
	}

	write("/bin/systemctl", "#!/bin/sh\nexit 1\n")
	web := Container{Name: "web", Labels: map[string]string{project.GroupLabel: "shop", "com.docker.compose.service": "web"}}
	require.NoError(t, Check(t.Context(), root, web, "n2"), "the node no longer runs the application")
	write("/etc/systemd/system/a.service.d/start.conf", "[Service]\nExecStart=docker start -a web\n")
	require.ErrorContains(t, Check(t.Context(), root, web, "n2"), "cannot tell whether a.service would start it again")
	write(project.AssignmentPath("shop"), `{"services": [{"name": "web"}]}`)
	require.ErrorContains(t, Check(t.Context(), root, web, "n2"), "'appctl move -p shop --to n2 web'")
}

func TestAServiceIsUnchangedUntilItsOwnFileChanges(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(root+name), 0o700))
		require.NoError(t, os.WriteFile(root+name, []byte(text), 0o600))
	}
	const quadlet, generated = "/etc/containers/systemd/web.container", "/run/systemd/generator/web.service"
	write(quadlet, "Image=web:1")
	write(generated, "[Unit]\nSourcePath="+quadlet+"\n")
	write("/etc/systemd/system/job@.service", "ExecStart=docker run job:1")
	before := ReadDigests(root)

	write(generated, "[Unit]\nSourcePath="+quadlet+"\nOfANewRelease=yes\n")
	write("/etc/systemd/system/new.service", "ExecStart=docker run job:1")
	for service, want := range map[string]bool{"web.service": true, "job@a.service": true, "new.service": false, "missing.service": false, "": false} {
		require.Equal(t, want, before.IsUnchanged(root, service), service)
	}
	write(quadlet, "Image=web:2")
	write("/etc/systemd/system/job@.service", "ExecStart=docker run job:2")
	require.False(t, before.IsUnchanged(root, "web.service"))
	require.False(t, before.IsUnchanged(root, "job@a.service"))
}
