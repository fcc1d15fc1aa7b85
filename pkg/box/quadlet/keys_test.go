package quadlet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// podmanKeys lists the keys of podman-systemd.unit(5). Those with a value take effect; the
// others are refused or warned about.
func podmanKeys() map[string]string {
	return map[string]string{
		"container": `AddCapability=NET_ADMIN AddDevice=/dev/fuse AddHost=a:10.0.0.1 Annotation=a=b AppArmor AuthFile=/a AutoUpdate CgroupsMode ContainerName=a ContainersConfModule
			DNS=10.0.0.1 DNSOption=ndots:1 DNSSearch=a DropCapability=all Entrypoint=a Environment=a=b EnvironmentFile=a EnvironmentHost Exec=a ExposeHostPort=1 GIDMap GlobalArgs
			Group=1 GroupAdd=1 HealthCmd=a HealthInterval=1s HealthLogDestination HealthMaxLogCount HealthMaxLogSize HealthOnFailure HealthRetries=1 HealthStartPeriod=1s
			HealthStartupCmd HealthStartupInterval=1s HealthStartupRetries HealthStartupSuccess HealthStartupTimeout HealthTimeout=1s HostName=a HttpProxy Image=other IP=10.0.0.1
			IP6=fd00::1 Label=a=b LogDriver=none LogOpt=max-size=1m Mask Memory=1g Mount=type=tmpfs,dst=/a Network=a NetworkAlias=a NoNewPrivileges=true Notify=healthy PidsLimit=1
			Pod PodmanArgs=--rm PublishPort=1:1 Pull=always ReadOnly=false ReadOnlyTmpfs=false ReloadCmd=a ReloadSignal=HUP RemapGid RemapUid RemapUidSize RemapUsers Retry RetryDelay
			Rootfs RunInit=true SeccompProfile=a Secret=a SecurityLabelDisable SecurityLabelFileType SecurityLabelLevel SecurityLabelNested SecurityLabelType ServiceName=a ShmSize=1m
			StartWithPod StopSignal=INT StopTimeout=1 SubGIDMap SubUIDMap Sysctl=a=b Timezone=UTC Tmpfs=/a UIDMap Ulimit=nofile=1 Unmask User=2 UserNS=host VolatileTmp
			Volume=/a:/a WorkingDir=/a`,
		"volume": `ContainersConfModule Copy Device=a Driver=local GlobalArgs Group Image Label=a=b Options=ro PodmanArgs=-a ServiceName=a Type=a User VolumeName=a`,
		"network": `ContainersConfModule DisableDNS DNS Driver=macvlan Gateway=10.0.0.1 GlobalArgs InterfaceName Internal=true IPAMDriver IPRange=10.0.0.0/25 IPv6=true Label=a=b
			NetworkDeleteOnStop=true NetworkName=a Options=mtu=1400 PodmanArgs=-a ServiceName=a Subnet=10.0.0.0/24`,
		"image": `AllTags=true Arch=arm64 AuthFile=/a CertDir ContainersConfModule Creds DecryptionKey GlobalArgs Image=other ImageTag=a OS=other PodmanArgs=-a Policy Retry RetryDelay
			ServiceName=a TLSVerify Variant=v7`,
		"build": `Annotation Arch=arm64 AuthFile=/a BuildArg ContainersConfModule DNS DNSOption DNSSearch Environment File=a ForceRM=true GlobalArgs GroupAdd IgnoreFile ImageTag=a
			Label=a=b Network=host OS=other PodmanArgs=-a Pull=always Retry RetryDelay Secret ServiceName=a SetWorkingDirectory=/a Target=a TLSVerify Variant=v7 Volume`,
	}
}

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

// TestEveryKey fails for a key that is accepted without effect, and for one that is not listed.
func TestEveryKey(t *testing.T) {
	for extension, k := range kinds() {
		base := "[" + k.section + "]\n" + map[string]string{
			"container": "Image=web\nUser=1\nReadOnly=true\n", "image": "Image=web\nArch=arm\n", "build": "ImageTag=web\nArch=arm\n",
		}[extension]
		plain, _ := convertOne(t, "x."+extension, base)
		var listed []string
		for entry := range strings.FieldsSeq(podmanKeys()[extension]) {
			key, _, applied := strings.Cut(entry, "=")
			if listed = append(listed, key); !applied {
				entry += "=other"
			}
			service, complaints := convertOne(t, "x."+extension, base+entry)
			if applied && (service == plain || complaints != "") || !applied && !strings.Contains(complaints, key+"=") {
				t.Errorf("[%s] %s: changes the service: %v; message: %q", k.section, entry, service != plain, complaints)
			}
		}
		known := slices.Clone(k.keys)
		for _, o := range k.options {
			known = append(known, o.key)
		}
		if missing := slices.DeleteFunc(known, func(key string) bool { return slices.Contains(listed, key) }); len(missing) > 0 {
			t.Errorf("podmanKeys lacks %q of [%s]", missing, k.section)
		}
	}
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
		"Secret=db,type=env,target=PW":        "sh PW /run/corebox/secrets/db /usr/bin/box run --detach --name systemd-%N --env PW web",
		"Secret=db,type=env,uid=1":            "has no uid",
		"Secret=../db":                        "not the name of a secret",
		"Secret=db,mode=999":                  "invalid mode",
		"AuthFile=/run/corebox/secrets/hub":   "Requires=corebox-secret@hub.service",
		"AuthFile=a.json\nPull=newer":         "/a.json /run/corebox/quadlet/%N/config.json\nExecStartPre=-/usr/bin/box --config /run/corebox/quadlet/%N pull",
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
		"a-b@c-d.container":   "[a-b@c-d.container.d a-b@.container.d a-.container.d container.d]",
		"template@.container": "[template@.container.d container.d]",
	} {
		if got := fmt.Sprint(DropInDirs(file)); got != want {
			t.Errorf("%s: %s, want %s", file, got, want)
		}
	}
}
