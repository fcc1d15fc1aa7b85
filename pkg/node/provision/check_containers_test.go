package provision

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const quadlets = "/etc/containers/systemd/"

// filesOf takes pairs of a path and its lines, which are separated by "|".
func filesOf(pairs ...string) string {
	var list []string
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, fmt.Sprintf("{path: %q, contents: {inline: %q}}", pairs[i], strings.ReplaceAll(pairs[i+1], "|", "\n")+"\n"))
	}
	return "storage: {files: [" + strings.Join(list, ", ") + "]}\n"
}

func TestQuadletsThatDoNotDoWhatTheySay(t *testing.T) {
	web := func(lines string, more ...string) string {
		return filesOf(append([]string{quadlets + "web.container", "[Container]|Image=web|" + lines + "|[Install]|WantedBy=multi-user.target"}, more...)...)
	}
	expectVerdicts(t, []verdict{
		{web("[Service]|MemoryMax=64M|CPUQuota=20%|Restart=always"), ""},
		{web("Secret=a,type=env|Secret=b|AuthFile=/run/corebox/secrets/hub|Notify=healthy|HealthCmd=true|Pull=newer|ReloadSignal=HUP"), ""},
		{web("Network=lan.network|Volume=a.volume:/a|[Unit]|After=lan.network a.volume", quadlets+"lan.network", "[Network]|Internal=true", quadlets+"a.volume", "[Volume]"), ""},
		{web("AutoUpdate=registry"), "web.container: line 3: AutoUpdate=registry is ignored"},
		{web("[Service]|IPAddressDeny=any"), "line 4: IPAddressDeny= in [Service] does not apply"},
		{web("Environment=A=b c"), "the value of A ends at the first space"},
		{web("PodmanArgs=--privileged --cpus 2"), ""},
		{web("PodmanArgs=--tz=UTC"), "has no --tz"},
		{web("Volume=/run/podman/podman.sock:/run/docker.sock"), "the engine's socket is /run/docker.sock"},
		{web("Volume=%t/podman/podman.sock:/run/docker.sock:ro"), "the engine's socket is /run/docker.sock"},
		{web("[Service]|Restrat=always"), "web.container:4: systemd skips Restrat="},
		{web("[Service]|ExecStartPre=/usr/bin/rsync a b"), "no program /usr/bin/rsync"},
		{web("[Unit]|Requires=db.service"), "requires db.service"},
		{web("[Service]|User=kvd"), "kvd is not in the group docker"},
		{web("", quadlets+"container.d/a.conf", "[Container]|Pod=a"), "error: Pod= is not supported"},
		{web("", units+"web.service.d/a.conf", "[Service]|MemoryMax=1G"), "put it in web.container"},
		{web("", units+"web.service.d/a.conf", "[Service]|ExecStartPre=/usr/bin/sync"), "a.conf:2: here, ExecStartPre= comes after"},
		{web("", units+"web.socket", "[Socket]|ListenStream=8080"), "does not get the socket of web.socket"},
		{web("[Unit]|After=db.container"), "error: line 4: cannot find db.container"},
		{web("Network=lan.network"), "error: cannot find lan.network"},
		{filesOf(quadlets+"users/a.container", "[Container]|Image=a|UserNS=keep-id"), "nothing reads"},
		{filesOf(quadlets+"db.container", "[Container]|Image=db"), "nothing in this config starts db.container"},
		{web("[Unit]|Requires=db.service", quadlets+"db.container", "[Container]|Image=db"), ""},
		{web("[Unit]|Wants=db.container", quadlets+"db.container", "[Container]|Image=db"), ""},
		{filesOf(quadlets+"job.container", "[Container]|Image=job", units+"job.timer", "[Timer]|OnCalendar=daily"), ""},
		{filesOf(quadlets+"a.timer", "[Timer]|OnCalendar=daily"), "belong in /etc/systemd/system"},
	})
}

func TestAQuadletMayNameAFileOfAnotherConfig(t *testing.T) {
	web := Document{Text: []byte(butane + filesOf(quadlets+"web.container", "[Container]|Image=web|Network=lan.network|[Install]|WantedBy=multi-user.target"))}
	var alone, together document.Report
	NewModel(applets).Put("web", web, &alone)
	require.False(t, alone.Failed(), "the model does not know the node's other configs")
	require.Contains(t, alone.String(), "needs lan.network")

	model := NewModel(applets)
	model.Put("lan", Document{Text: []byte(butane + filesOf(quadlets+"lan.network", "[Network]"))}, &together)
	model.Put("web", web, &together)
	require.Empty(t, together.String())

	var onNode document.Report
	node := struct{ plan.System }{plan.Image{Applets: applets}}
	plan.Make(config.Load("f", web.Text, config.Options{}, &onNode), plan.Node{System: node, Group: "web"}, &onNode)
	require.True(t, onNode.Failed())
}

func TestContainerCommandsThatCannotWork(t *testing.T) {
	service := func(lines string) string { return started("a.service", "[Service]|"+lines) }
	shell := func(text string) string { return fileWith("/opt/bin/a", "mode: 0755", "#!/bin/sh\n"+text) }
	expectVerdicts(t, []verdict{
		{service("ExecStartPre=-/bin/podman rm a|ExecStart=/bin/podman run --net=host -it a --replace"), ""},
		{service("ExecStart=/usr/bin/podman run --replace --name %N a"), "'podman run' has no --replace"},
		{service("ExecStart=podman auto-update"), "there is no 'podman auto-update'"},
		{service("ExecStart=/usr/bin/docker swarm init"), "no Swarm mode"},
		{service("ExecStart=/usr/bin/docker run --log-driver=awslogs a"), "use json-file"},
		{service("ExecStart=/usr/bin/docker run $OPTIONS a"), ""},
		{service("Type=notify|ExecStart=/usr/bin/podman run -d a"), "with Type=notify"},
		{service("MemoryMax=1G|ExecStart=/usr/bin/podman run a"), "MemoryMax= does not apply"},
		{service("User=kvd|ExecStart=/usr/bin/podman run a"), "no rootless containers"},
		{service("User=kvd|SupplementaryGroups=docker|ExecStart=/usr/bin/podman run a"), ""},
		{service("User=core|ExecStart=/usr/bin/docker run a"), ""},
		{service("Environment=A=b c|ExecStart=/usr/bin/env"), `skips "c"`},
		{service(`Environment="A=b c" D='e f'|ExecStart=/usr/bin/env`), ""},
		{service("ExecStartPre=/usr/bin/env chown core:core /srv|ExecStart=/usr/bin/docker run --user 500:500 a"), "core has ID 1000"},
		{service("ExecStart=/usr/bin/docker run --user 500:500 a"), ""},
		{oneFile(units+"etcd2.service.d/a.conf", "[Service]\nEnvironment=ETCD_NAME=a ETCD_PEER_ELECTION_TIMEOUT=1200"), "kvd has no option --peer-election-timeout"},
		{service("ExecStart=/usr/sbin/sshd -D -p 2223"), "sshd has no -p"},
		{service("ExecStart=/usr/bin/etcdctl set /a b"), "of etcd 2"},
		{shell(`exec podman run --name "$name" --pod "$pod" a`), "has no --pod"},
		{shell(`podman run --name "$name" "$@" --pod a`), ""},
		{shell("docker scout cves a"), `no command "scout"`},
		{shell("cp a /root/.docker/cli-plugins/docker-scout; docker scout cves a"), ""},
		{shell("exec rsync a b"), "no program rsync"},
		{shell("if command -v rsync; then rsync a b; fi"), ""},
		{oneFile("/etc/profile.d/a.sh", `eval "$(fzf --bash)"`), "no program fzf"},
		{oneFile("/home/core/.toolboxrc", "TOOLBOX_DOCKER_IMAGE=a\nTOOLBOX_USER=root"), ""},
		{oneFile("/home/core/.toolboxrc", "TOOLBOX_BIND=a"), "toolbox will fail"},
	})
}

func TestSettingsOfTheEngine(t *testing.T) {
	dropIn := func(lines string, more ...string) string {
		return filesOf(append([]string{units + "docker.service.d/a.conf", "[Service]|" + lines}, more...)...)
	}
	policy := func(need string) string { return oneFile("/etc/containers/policy.json", `{"default": [`+need+"]}") }
	expectVerdicts(t, []verdict{
		{dropIn(`Environment=DOCKER_OPTS='--insecure-registry="10.0.1.0/24" --storage-driver overlay2' DOCKER_OPT_MTU=--mtu=1400`), ""},
		{dropIn(`Environment="DOCKER_OPTS=--debug --colour"`), "error: boxd will not start"},
		{dropIn(`Environment="DOCKER_OPTS=-H unix:// -H tcp://:2375"`), ""},
		{dropIn(`Environment="DOCKER_OPTS=-H tcp://0.0.0.0:2375"`), "whoever reaches that port is root"},
		{dropIn(`Environment="DOCKER_OPTS=-H tcp://0.0.0.0:2376 --tls"`), ""},
		{oneFile("/etc/docker/daemon.json", `{"hosts": ["tcp://0.0.0.0:2375"]}`), "whoever reaches that port is root"},
		{dropIn("Environment=DOCKER_OPTS=--mtu=big"), "error: boxd will not start"},
		{dropIn("Environment=DOCKER_OPTS=--seccomp-profile=/etc/on-the-node.json"), ""},
		{dropIn("Environment=DOCKER_OPTS=--selinux-enabled"), "no SELinux labels"},
		{dropIn("Environment=DOCKER_OPTS=--debug --ipv6"), `skips "--ipv6"`},
		{dropIn("EnvironmentFile=/etc/default/docker", "/etc/default/docker", `DOCKER_OPTS="--debug --colour"`), "error: boxd will not start"},
		{dropIn("Environment=DOCKER_OPTS=--debug|ExecStart=|ExecStart=/usr/bin/boxd -H fd://"), "nothing reads DOCKER_OPTS"},
		{dropIn("Environment=DOCKER_OPTS=--mtu=1400", "/etc/docker/daemon.json", `{"mtu": 1300}`), "the flag --mtu overrides it"},
		{oneFile("/etc/docker/daemon.json", `{"log-opts": {"max-size": "huge"}}`), "error: boxd will not start"},
		{policy(`{"type": "reject"}`), ""},
		{policy(""), "error: boxd would refuse every image"},
		{policy(`{"type": "signedBy", "keyType": "GPGKeys"}`), `need "signedBy"`},
		{policy(`{"type": "sigstoreSigned", "keyPath": "/etc/containers/a.pub"}`), "which nothing provides"},
	})
}

func TestAddressesInTheEnvironment(t *testing.T) {
	const file, both = "/etc/environment", "COREOS_PRIVATE_IPV4=10.0.0.9\nCOREOS_PUBLIC_IPV4=192.0.2.9\n"
	reads := unitsOf("a.service", "[Service]|EnvironmentFile=/etc/environment")
	uses := unitsOf("a.service", "[Service]|EnvironmentFile=/etc/environment|ExecStart=/usr/bin/env ${COREOS_PRIVATE_IPV4}")
	node := config.Options{Address: func(public bool) (string, error) {
		return map[bool]string{false: "10.0.0.9", true: "192.0.2.9"}[public], nil
	}}
	static := filesOf("/etc/systemd/network/10-a.network", "[Match]|Name=e*|[Network]|Address=10.1.1.1/24|Gateway=10.1.1.254")
	for text, want := range map[string]string{
		uses:                        both,
		reads:                       both,
		uses + oneFile(file, "A=b"): "A=b\n" + both,
		uses + filesOf(file, "COREOS_PRIVATE_IPV4=10.5.5.5"): "COREOS_PRIVATE_IPV4=10.5.5.5\nCOREOS_PUBLIC_IPV4=192.0.2.9\n",
		reads + filesOf(file, "A=b"):                         "A=b\n",
		uses + static:                                        "COREOS_PRIVATE_IPV4=10.1.1.1\nCOREOS_PUBLIC_IPV4=10.1.1.1\n",
	} {
		entries, report := planned(butane+text, node)
		require.Empty(t, report.String(), text)
		require.Contains(t, entries[file], "<"+want+">", text)
	}
	entries, _ := planned(butane+oneFile("/etc/a", "b"), node)
	require.NotContains(t, entries, file)

	_, report := planned(butane+uses, config.Options{Address: func(bool) (string, error) { return "", errors.New("no card") }})
	require.Contains(t, report.String(), "COREOS_PRIVATE_IPV4 is not set: no card")
}

func TestGroupsShareTheAddresses(t *testing.T) {
	var report document.Report
	model := NewModel(applets)
	put := func(group, text string) (data string, changed bool) {
		d := Document{}
		if text != "" {
			d.Text = []byte(butane + text)
		}
		for _, c := range model.Put(group, d, &report) {
			if c.Path == config.EnvironmentFile {
				return string(c.New.Data), true
			}
		}
		return "", false
	}
	uses := func(unit string) string {
		return unitsOf(unit, "[Service]|EnvironmentFile=/etc/environment|ExecStart=/usr/bin/env $COREOS_PUBLIC_IPV4")
	}
	put("own", filesOf(config.EnvironmentFile, "COREOS_PUBLIC_IPV4=192.0.2.77"))
	data, _ := put("a", uses("a.service"))
	require.Equal(t, "COREOS_PUBLIC_IPV4=192.0.2.77\nCOREOS_PRIVATE_IPV4=192.0.2.1\n", data)
	put("b", uses("b.service"))
	_, changed := put("a", uses("a.service"))
	require.False(t, changed)
	data, _ = put("a", "")
	require.Equal(t, "COREOS_PUBLIC_IPV4=192.0.2.77\nCOREOS_PRIVATE_IPV4=192.0.2.1\n", data, "b needs it")
	data, _ = put("b", "")
	require.Equal(t, "COREOS_PUBLIC_IPV4=192.0.2.77\n", data)
	require.Empty(t, report.Errors())
}

func TestTheDescriptionOfAnOEMIsNoError(t *testing.T) {
	_, report := planned(cloud+"coreos: {oem: {id: a}}", config.Options{})
	require.False(t, report.Failed())
	require.Contains(t, report.String(), "has no effect")
}
