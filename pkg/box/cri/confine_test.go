package cri

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"google.golang.org/protobuf/encoding/prototext"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/internal/apparmor"
)

func TestConfine(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"sys/module/apparmor/parameters/enabled": "Y\n", "sys/kernel/security/apparmor/profiles": "own (enforce)\n", "filter.json": "{}",
	} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ request, options, refusal string }{
		{request: ``, options: "seccomp=unconfined"},
		{request: `apparmor {profile_type: Localhost, localhost_ref: "own"}`, options: "seccomp=unconfined apparmor=own"},
		{request: `apparmor {profile_type: Localhost, localhost_ref: "localhost/own"}`, options: "seccomp=unconfined apparmor=own"},
		{request: `apparmor {profile_type: Localhost}`, refusal: "without a name"},
		{request: `apparmor {profile_type: RuntimeDefault} apparmor_profile: "unconfined"`, options: "seccomp=unconfined"},
		{request: `apparmor_profile: "localhost/own"`, options: "seccomp=unconfined apparmor=own"},
		{request: `apparmor_profile: "unconfined"`, options: "seccomp=unconfined apparmor=unconfined"},
		{request: `apparmor_profile: "runtime/default"`, options: "seccomp=unconfined"},
		{request: `apparmor_profile: "localhost/other"`, refusal: "it is not loaded"},
		{request: `apparmor_profile: "own"`, refusal: "localhost/NAME"},
		{request: `seccomp_profile_path: "runtime/default"`},
		{request: `seccomp_profile_path: "localhost/` + root + `/filter.json"`, options: "seccomp={}"},
		{request: `seccomp_profile_path: "localhost/` + root + `/missing"`, refusal: "no such file"},
		{request: `seccomp {profile_type: RuntimeDefault} seccomp_profile_path: "unconfined"`},
	} {
		security, host := new(runtime.LinuxContainerSecurityContext), new(container.HostConfig)
		if err := prototext.Unmarshal([]byte(c.request), security); err != nil {
			t.Fatal(err)
		}
		err := confine(host, security, apparmor.Host(root))
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: got %v, want an error with %q", c.request, err, c.refusal)
			}
			continue
		}
		if got := strings.Join(host.SecurityOpt, " "); err != nil || got != c.options {
			t.Errorf("%s: got %q and %v, want %q", c.request, got, err, c.options)
		}
	}
}
