package netboot

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// MaxConfig limits the operator's config, so that it fits into the host's in base64.
const MaxConfig = document.MaxSize / 2

// CheckConfig refuses a bundled config that contradicts the approval.
func CheckConfig(a Approval, own []byte) error {
	if len(own) > MaxConfig {
		return fmt.Errorf("cannot use the config: with its local files it exceeds %d MiB", MaxConfig>>20)
	}
	if len(own) == 0 {
		return nil
	}
	c := config.Load("config", own, config.Options{}, new(document.Report))
	writes := func(path string) bool {
		return slices.ContainsFunc(c.Storage.Files, func(f types.File) bool { return f.Path == path })
	}
	if a.Join && writes(local.ConfigFile) {
		return errors.New("cannot use the config: it writes " + local.ConfigFile + "; remove that file, or pass --no-join to keep it")
	}
	if a.Name != "" && writes(hostnameFile) {
		return errors.New("cannot use the config: it sets the host name; remove that, or leave out --name")
	}
	return nil
}

const hostnameFile = "/etc/hostname"

// composeConfig returns the config of the installed node. It merges the operator's own, which
// may be in any format, into the files that the approval stands for.
func composeConfig(a Approval, own []byte, token string) ([]byte, error) {
	var c types.Config
	c.Ignition.Version = types.MaxVersion.String()
	add := func(path string, mode int, text string) {
		file := types.File{Node: types.Node{Path: path, Overwrite: new(true)}}
		file.Mode, file.Contents = &mode, inline([]byte(text))
		c.Storage.Files = append(c.Storage.Files, file)
	}
	cluster := "TOKEN=" + token + "\n" // which carries the labels
	if a.Name != "" {
		add(hostnameFile, 0o644, a.Name+"\n")
		cluster += "NAME=" + a.Name + "\n"
	}
	if a.Join {
		add(local.ConfigFile, 0o600, cluster)
	}
	if len(c.Storage.Files) == 0 {
		return own, nil
	}
	if len(own) > 0 {
		c.Ignition.Config.Merge = []types.Resource{inline(own)}
	}
	return json.Marshal(c)
}

func inline(data []byte) types.Resource {
	return types.Resource{Source: new("data:;base64," + base64.StdEncoding.EncodeToString(data))}
}
