package prestart

import (
	"fmt"
	"testing"
)

func TestNeeds(t *testing.T) {
	units := Units{
		"pull.service":  "[Service]\nType=oneshot\nExecStart=/usr/bin/box pull --platform linux/arm64 base:1\n",
		"load.service":  "[Service]\nType=oneshot\nExecStart=/usr/bin/docker load -i /opt/web.tar\n",
		"other.service": "[Unit]\nAfter=web.service\n[Service]\nExecStart=/opt/bin/daemon\n",
	}
	for text, want := range map[string]string{
		`ExecStart=/usr/bin/docker run --rm -dit -p 80:80 -p81:81 -e "A=b c" --name=web --init web:2 serve -x`:   "{[] [{web:2  missing  false}]}",
		"ExecStart=docker container run \\\n --pull always \\\n web:2":                                           "{[] [{web:2  always  false}]}",
		"ExecStartPre=-docker rm -f web\nExecStartPre=-docker pull -q web\nExecStart=docker run web":             "{[] [{web  always  true} {web  missing  false}]}",
		"Environment=TAG=2 DOCKER_CONFIG=/etc/hub\nExecStart=docker run web:${TAG}":                              "{[] [{web:2  missing /etc/hub/config.json false}]}",
		"ExecStart=docker run old\n[Service]\nExecStart=\nExecStart=docker run new":                              "{[] [{new  missing  false}]}",
		"ExecStartPre=install -m 0600 /a.json /run/%N/config.json\nExecStart=box --config /run/%N run web":       "{[] [{web  missing /a.json false}]}",
		"ExecStart=docker run web\n[Unit]\nRequires=pull.service corebox-secret@db.service\nAfter=other.service": "{[db] [{base:1 linux/arm64 always  false} {web  missing  false}]}",

		"Environment=TAG=2\nEnvironmentFile=/etc/web\nExecStart=docker run web:${TAG}": "{[] []}",
		"ExecStart=docker run $OPTIONS web":                                            "{[] []}",
		"ExecStart=docker run web:%i":                                                  "{[] []}",
		"ExecStart=docker -H tcp://other run web":                                      "{[] []}",
		"User=web\nExecStart=docker run web":                                           "{[] []}",
		"ExecStartPre=/opt/bin/login\nExecStart=docker run web":                        "{[] []}",
		"ExecStartPre=docker build -t web /opt\nExecStart=docker run web":              "{[] []}",
		"ExecStart=docker run web\n[Unit]\nAfter=load.service":                         "{[] []}",
		"ExecStart=docker run web\n[Unit]\nConditionHost=n1":                           "{[] []}",
	} {
		units["web.service"] = "[Service]\n" + text + "\n"
		if got := fmt.Sprint(units.Needs("web.service")); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}
