package spec

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/container"
)

// FuzzRequest makes configurations of what clients send. None has more than the machine allows.
func FuzzRequest(f *testing.F) {
	f.Add(`{"Env": ["A=b"], "HostConfig": {"CapAdd": ["ALL"], "Tmpfs": {"/t": "exec"}, "DeviceCgroupRules": ["c 1:* rw"], "PidsLimit": -1}}`)
	f.Add(`{"HostConfig": {"SecurityOpt": ["seccomp={}"], "Ulimits": [{"Name": "nofile"}], "Memory": 9000000}}`)
	for _, list := range []string{"Ulimits", "BlkioWeightDevice", "BlkioDeviceReadBps"} {
		f.Add(`{"HostConfig": {"` + list + `": [null]}}`)
	}
	f.Fuzz(func(t *testing.T, text string) {
		ask := container.CreateRequest{Config: &container.Config{}}
		if json.Unmarshal([]byte(text), &ask) != nil || ask.HostConfig == nil || Check(ask.Config, ask.HostConfig) != nil {
			return
		}
		s, err := Make(Input{Config: ask.Config, Host: ask.HostConfig, Args: []string{"true"}, Allowed: []string{"CAP_KILL"}})
		if err == nil && len(s.Process.Capabilities.Bounding) > 1 {
			t.Errorf("%s has %v", text, s.Process.Capabilities.Bounding)
		}
	})
}
