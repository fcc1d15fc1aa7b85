package catalog

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// CheckEnvFile refuses a draft whose x-corebox.env-file is not the file that its application was deployed with.
func (c *Catalog) CheckEnvFile(ctx context.Context, d Draft) error {
	last := c.lastDeployed(d.Group)
	if last.Digest == "" {
		return nil
	}
	before, err := c.Written(ctx, d.Group, last)
	if err != nil {
		return fmt.Errorf("%w; --change-env-file goes on without comparing the env files", err)
	}
	now, err := c.composeFiles(ctx, d)
	if err != nil {
		return err
	}
	if old, next := describeEnvFile(before), describeEnvFile(now); old != next {
		const format = "%s was deployed with %s, and these Compose files have %s; give the same -f options as then, or another name with -p, or replace its values with --change-env-file"
		return fmt.Errorf(format, d.Group, old, next)
	}
	return nil
}

// lastDeployed outlasts a removal, as the data does.
func (c *Catalog) lastDeployed(name string) rollout.Revision {
	inEffect := c.InEffect(name)
	if inEffect.Digest != "" {
		return inEffect
	}
	for _, r := range slices.Backward(c.Groups[name].Revisions) {
		if r.Digest != "" && r.Number < inEffect.Number && c.Rollouts[name].History.Earlier[r.Number] != rollout.Reverted {
			return r
		}
	}
	return inEffect
}

// describeEnvFile takes Compose files that have been loaded, and so are valid. Later files win.
func describeEnvFile(files []byte) string {
	text := "no x-corebox.env-file"
	documents := yaml.NewDecoder(bytes.NewReader(files))
	for {
		var header struct {
			Settings struct {
				EnvFile string `yaml:"env-file"`
			} `yaml:"x-corebox"`
		}
		if documents.Decode(&header) != nil {
			return text
		}
		if name := header.Settings.EnvFile; name != "" {
			text = "the env file " + path.Clean(name)
		}
	}
}
