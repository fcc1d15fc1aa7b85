package provision

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// expectWarnings is expectVerdicts for an image that has the programs which these tests call.
func expectWarnings(t *testing.T, verdicts []verdict) {
	t.Helper()
	tools := append([]string{"cat", "curl", "dd", "fallocate", "flock", "ln", "mkdir", "nice", "tee", "timeout"}, applets...)
	for _, v := range verdicts {
		report := Check(Document{Name: "f", Text: []byte(butane + v.config)}, tools)
		if v.want == "" {
			require.Empty(t, report.String(), v.config)
		} else {
			require.Contains(t, report.String(), v.want, v.config)
		}
	}
}

func TestProgramsThatOthersRun(t *testing.T) {
	service := func(lines string) string { return unitsOf("a.service", "[Service]|"+lines) }
	expectWarnings(t, []verdict{
		{service("ExecStart=/usr/bin/env nft -f /etc/rules.nft"), "no program nft"},
		{service("ExecStart=env -i -u A B=c timeout -k 5 60 nice -n 3 flock -n /run/a rsync a b"), "no program rsync"},
		{service(`ExecStart=/usr/bin/env -S "rsync -a" a b`), "no program rsync"},
		{service("ExecStart=/usr/bin/env docker swarm init"), "no Swarm mode"},
		{service(`ExecStart=/usr/bin/env bash -ec "timeout 5 rsync a b"`), "no program rsync"},
		{fileWith("/opt/bin/a", "mode: 0755", "#!/bin/sh\nenv A=b rsync a b"), "no program rsync"},
		{service("ExecStart=/usr/bin/env A=b docker ps"), ""},
		{service("ExecStart=/usr/bin/env PATH=/srv/tools rsync a b"), ""},
		{service("ExecStart=/usr/bin/env $PROGRAM a"), ""},
		{service("ExecStart=/usr/bin/env --argv0 rsync grep a"), ""},
		{service("ExecStart=@/usr/bin/env rsync grep a"), ""},
		{service(`ExecStart=flock /run/a -c "grep a"`), ""},
		{fileWith("/opt/bin/a", "mode: 0755", "#!/bin/sh\nflock -n 9\nif command -v rsync; then nice rsync a b; fi"), ""},
	})
}

func TestPathsOnTheReadOnlyRoot(t *testing.T) {
	const readOnly = "is on the read-only root"
	service := func(lines string) string { return unitsOf("a.service", "[Service]|"+lines) }
	withScript := func(text string) string {
		return service("ExecStart=/opt/bin/a") + fileWith("/opt/bin/a", "mode: 0755", "#!/bin/sh\n"+text)
	}
	expectWarnings(t, []verdict{
		{unitsOf("swapfile.swap", "[Swap]|What=/swapfile"), "What= /swapfile " + readOnly},
		{oneFile("/etc/fstab", "/swapfile none swap defaults"), readOnly},
		{unitsOf("mnt-a.mount", "[Mount]|What=/data|Where=/mnt/a|Options=bind"), readOnly},
		{unitsOf("a.socket", "[Socket]|ListenStream=/a.sock"), readOnly},
		{service("ExecStart=sync|WorkingDirectory=/app"), readOnly},
		{service("ExecStart=sync|StandardOutput=append:/usr/a.log"), readOnly},
		{service("ExecStart=mkdir -p /data/%i"), readOnly},
		{service("ExecStart=env fallocate -l 1G /swapfile"), readOnly},
		{service("ExecStart=curl -o /usr/bin/a https://a.test"), readOnly},
		{service(`ExecStart=sh -c "sync && echo a >/a"`), readOnly},
		{withScript("dd if=/dev/zero of=/swapfile"), readOnly},
		{filesOf(quadlets+"a.container", "[Container]|Image=a|[Service]|ExecStartPre=mkdir /data|[Install]|WantedBy=multi-user.target"), readOnly},

		{unitsOf("var-swap.swap", "[Swap]|What=/var/swap"), ""},
		{unitsOf("dev-vdb.swap", "[Swap]|What=/dev/vdb"), ""},
		{unitsOf("mnt-a.mount", "[Mount]|What=//10.0.0.1/a|Where=/mnt/a|Type=cifs"), ""},
		{service("ExecStart=sync|WorkingDirectory=/|EnvironmentFile=-/a.env|StandardOutput=file:/dev/console"), ""},
		{service("ExecStart=sync|WorkingDirectory=/usr/share"), ""},
		{service("ExecStart=touch /data/a|BindPaths=/srv:/data"), ""},
		{service("ExecStartPre=-mkdir /data|ExecStart=mkdir -p /opt/a /usr/local/bin /home/a /root/a /usr/share /%i %t/a"), ""},
		{service("ExecStart=cp /usr/bin/sh /opt/bin|ExecStartPre=ln -s /usr/bin/sh|ExecStop=cp -t /srv /usr/bin/sh"), ""},
		{service("ExecStart=docker run -v /data:/data a mkdir /data/a"), ""},
		{withScript("mkdir /data || mkdir /srv/data\n[ -d /data ] && touch /data/a\nif true; then touch /a; fi\necho 1 >/proc/a 2>/dev/null\ntouch $HOME/a"), ""},
		{fileWith("/etc/entrypoint.sh", "mode: 0755", "#!/bin/sh\nmkdir /data"), ""},
	})
}
