package quadlet

import (
	"fmt"
	"strings"
	"testing"
)

// convertOne returns a file's service, and its errors and warnings.
func convertOne(t *testing.T, name, text string) (service, complaints string) {
	t.Helper()
	f, err := Parse("/"+name, text)
	if err != nil {
		t.Fatal(err)
	}
	services, err := Convert([]*File{f})
	if err != nil {
		return "", err.Error()
	}
	return services[0].Name + services[0].Text, strings.Join(services[0].Warnings, "\n")
}

func TestValues(t *testing.T) {
	for line, want := range map[string]string{
		"[Service]\nExecStartPre=/prepare":    "[Service]\nExecStartPre=/prepare\n",
		"[Service]\nIPAddressDeny=any":        "line 4: IPAddressDeny= in [Service] does not apply to the container",
		"[Service]\nSlice=web.slice":          "Slice= in [Service] does not apply",
		"[Service]\nType=forking":             "Type=forking is not supported",
		"Secret=db":                           "Requires=corebox-secret@db.service",
		"Secret=db,target=pw":                 "source=/run/corebox/quadlet/%N/secret0,target=/run/secrets/pw,readonly",
		"Secret=db,uid=7,mode=0400":           "install -m 0400 -o 7 -g 0 /run/corebox/secrets/db /run/corebox/quadlet/%N/secret0",
		"Secret=db,type=env,target=PW":        "sh PW /run/corebox/secrets/db /usr/bin/box run --detach --name systemd-%N --label PODMAN_SYSTEMD_UNIT=%n --env PW ",
		"Secret=db,type=env,uid=1":            "has no uid",
		"Secret=../db":                        "not the name of a secret",
		"Secret=db,mode=999":                  "invalid mode",
		"AuthFile=/run/corebox/secrets/hub":   "Requires=corebox-secret@hub.service",
		"AuthFile=a.json\nPull=newer":         "/a.json /run/corebox/quadlet/%N/config.json\nExecStartPre=-/usr/bin/box --config /run/corebox/quadlet/%N pull",
		"Exec=a\\\nb \\\n\n# c\n  d":          " web ab d\n",
		"Exec=a\\\n  b":                       "line 3: no space precedes a backslash",
		"Exec=a \\\n\nVolume=/a:/a":           "--volume /a:/a",
		"Exec=a \\\n\n[Service]":              "line 3: the value ends with a backslash",
		"Environment=A=it's":                  "--env A=its ",
		"Environment=A=1\nEnvironment=A=2":    "=%n --env A=2 ",
		`HostName="a"`:                        "--hostname a ",
		"Entrypoint=":                         `--entrypoint "" `,
		"Timezone=Asia/Tokyo":                 "--annotation io.corebox.timezone=Asia/Tokyo",
		"Timezone=CET-1CEST":                  "--env TZ=CET-1CEST",
		"Tmpfs=/a:size=1mb":                   "--tmpfs /a:size=1m,exec,tmpcopyup",
		"StopTimeout=100":                     "TimeoutStopSec=130\n",
		"StopTimeout=-1":                      "TimeoutStopSec=infinity\n",
		"[Service]\nExecStop=/save":           "[Service]\nExecStop=/save\n",
		"[Service]\nExecStop=":                "ExecStop=/usr/bin/box stop",
		"Pod=a\nMask=/a":                      "line 4: Mask= is not supported",
		"ServiceName=../web":                  "not the name of a unit",
		"Memory=lots":                         "use a size",
		"HealthInterval=30":                   "use a duration",
		"PublishPort=80:80 # web":             "a comment a line of its own",
		"UserNS=keep-id":                      "UserNS=keep-id is not supported",
		"Network=pasta":                       "Network=pasta is not supported",
		"Network=lan:mtu=1":                   "is not supported",
		"Network=lan:mac=02:00:00:00:00:01":   "--network name=lan,mac-address=02:00:00:00:00:01",
		"Volume=/a:/a:ro,U":                   "Volume=/a:/a:ro,U is not supported",
		"Mount=type=glob,src=/a*":             "is not supported",
		"LogDriver=passthrough":               "is not supported",
		"[Contaner]\nUser=1":                  "line 4: User= in [Contaner] is ignored",
		"[Install]\nAlso=other.service":       "Also= in [Install] is ignored",
		`HealthCmd=["/check", "a b"]`:         `--annotation "io.corebox.health-exec=[\"/check\",\"a b\"]"`,
		`HealthCmd=["CMD", "/check"]`:         `io.corebox.health-exec=[\"/check\"]`,
		`HealthCmd=CMD /check now`:            `io.corebox.health-exec=[\"/check\",\"now\"]`,
		`HealthCmd=["CMD-SHELL", "a || b"]`:   `--health-cmd "a || b"`,
		`HealthCmd=["check --now || exit 1"]`: `--health-cmd "check --now || exit 1"`,
		`HealthCmd=[ -e /ready ]`:             `--health-cmd "[ -e /ready ]"`,
		`HealthCmd=["NONE"]`:                  "--no-healthcheck",
		`HealthCmd=["CMD"]`:                   "names no command",
	} {
		if service, complaints := convertOne(t, "x.container", "[Container]\nImage=web\n"+line); !strings.Contains(service+complaints, want) {
			t.Errorf("%s: want %s in\n%s%s", line, want, service, complaints)
		}
	}
}

func TestPublishedPorts(t *testing.T) {
	for want, values := range map[bool]string{
		true:  "80 80:80 53:53/udp 50-59:60-69 127.0.0.1::80 127.0.0.1:80:80 [::1]:80:80 [::]::80 :80 0:80 ${PORT}:80 %i:80",
		false: "80:800000 800000:80 80: http 80:80/tpc 59-50 localhost:80:80 127.0.0.1:80",
	} {
		for value := range strings.FieldsSeq(values) {
			if _, complaints := convertOne(t, "x.container", "[Container]\nImage=web\nPublishPort="+value); (complaints == "") != want {
				t.Errorf("PublishPort=%s: complaints are %q", value, complaints)
			}
		}
	}
}

func TestServiceTypes(t *testing.T) {
	// box never notifies systemd, and a job may take longer than a pull.
	for kind, unwanted := range map[string]string{"notify": "Type=", "oneshot": "TimeoutStartSec="} {
		service, complaints := convertOne(t, "x.container", "\ufeff[Container]\r\nImage=web\r\n[Service]\r\nType="+kind)
		if complaints != "" || strings.Contains(service, unwanted) {
			t.Errorf("Type=%s: %s\n%s", kind, complaints, service)
		}
	}
}

func TestSameServiceName(t *testing.T) {
	files := []*File{{Path: "/a-volume.container", lines: []line{{section: "Container", key: "Image", value: "web"}}}, {Path: "/a.volume"}}
	if services, err := Convert(files); len(services) != 1 || err == nil || !strings.Contains(err.Error(), "a-volume.service too") {
		t.Errorf("%d services, %v", len(services), err)
	}
}

func TestDropInDirs(t *testing.T) {
	for file, want := range map[string]string{
		"web.container":       "[web.container.d container.d]",
		"/x/a-b-c.volume":     "[a-b-c.volume.d a-b-.volume.d a-.volume.d volume.d]",
		"a-b@c-d.container":   "[a-b@c-d.container.d a-b@.container.d a-@.container.d a-.container.d container.d]",
		"template@.container": "[template@.container.d container.d]",
	} {
		if got := fmt.Sprint(DropInDirs(file)); got != want {
			t.Errorf("%s: %s, want %s", file, got, want)
		}
	}
}
