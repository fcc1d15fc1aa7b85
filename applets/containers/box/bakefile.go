package box

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/buildkit/options"
)

// A bakeFile is the part of buildx's file format that Compose writes.
type bakeFile struct {
	Group  map[string]struct{ Targets []string }
	Target map[string]bakeTarget
}

// A bakeTarget is the build of one service.
type bakeTarget struct {
	Context, Dockerfile, Target, Network, Call string

	Contexts, Args, Labels map[string]string

	Tags, Secret, SSH, Platforms, Ulimits, Entitlements, Output, Attest []string

	Pull             bool
	DockerfileInline string            `json:"dockerfile-inline"`
	CacheFrom        []string          `json:"cache-from"`
	CacheTo          []string          `json:"cache-to"`
	NoCache          bool              `json:"no-cache"`
	NoCacheFilter    []string          `json:"no-cache-filter"`
	ShmSize          int64             `json:"shm-size,string"`
	ExtraHosts       map[string]string `json:"extra-hosts"` // addresses are separated by commas
}

// targetContext begins a named context that is the image of another target.
const targetContext = "target:"

func readBakeFile(r io.Reader) (f bakeFile, err error) {
	decoder := json.NewDecoder(r)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&f); err != nil {
		return f, fmt.Errorf("cannot read the build definition: %w", err)
	}
	return f, nil
}

// order appends to done the targets with those that they need, each after its own. path has the
// targets that are waiting for them.
func (f bakeFile) order(targets, path, done []string) (_ []string, err error) {
	for _, name := range targets {
		target, ok := f.Target[name]
		switch {
		case !ok:
			return nil, fmt.Errorf("service %q has no build section", name)
		case slices.Contains(path, name):
			return nil, fmt.Errorf("the builds need each other: %s -> %s", strings.Join(path, " -> "), name)
		case slices.Contains(done, name):
			continue
		}
		var needs []string
		for _, context := range target.Contexts {
			if other, ok := strings.CutPrefix(context, targetContext); ok {
				needs = append(needs, other)
			}
		}
		if done, err = f.order(needs, append(slices.Clip(path), name), done); err != nil {
			return nil, err
		}
		done = append(done, name)
	}
	return done, nil
}

func needsBuildx(what string) error {
	return fmt.Errorf("%s requires buildx: install it as ~/.docker/cli-plugins/%s", what, buildxPlugin)
}

// call returns the target's build, without its named contexts.
func (t bakeTarget) call(docker command.Cli) (*buildCall, error) {
	if t.Call != "" {
		return nil, needsBuildx("--check")
	}
	if slices.ContainsFunc(t.Attest, func(a string) bool { return !strings.HasSuffix(a, ",disabled=true") }) {
		return nil, errNoAttestations
	}
	host := container.HostConfig{NetworkMode: container.NetworkMode(t.Network), ShmSize: t.ShmSize}
	for _, name := range slices.Sorted(maps.Keys(t.ExtraHosts)) {
		for address := range strings.SplitSeq(t.ExtraHosts[name], ",") {
			host.ExtraHosts = append(host.ExtraHosts, name+"="+address)
		}
	}
	for _, text := range slices.Sorted(slices.Values(t.Ulimits)) { // Compose's order is random
		limit, err := units.ParseUlimit(text)
		if err != nil {
			return nil, err
		}
		host.Ulimits = append(host.Ulimits, limit)
	}
	unescape := strings.NewReplacer("$${", "${").Replace // Compose escapes these two for HCL
	args := map[string]*string{}
	for key, value := range t.Args {
		args[key] = new(unescape(value))
	}
	b := &buildCall{
		docker: docker, dockerfile: t.Dockerfile, input: strings.NewReader(unescape(t.DockerfileInline)), tags: t.Tags,
		buildFlags: buildFlags{secrets: t.Secret, ssh: t.SSH, outputs: t.Output, cacheTo: t.CacheTo, allow: t.Entitlements, noCacheFilter: t.NoCacheFilter},
		frontend:   options.Build{Target: t.Target, Platform: strings.Join(t.Platforms, ","), Args: args, Labels: t.Labels, NoCache: t.NoCache, Pull: t.Pull, Host: host},
	}
	if t.NoCache {
		b.noCacheFilter = nil
	}
	if t.DockerfileInline != "" {
		b.dockerfile = "-"
	}
	for _, source := range t.CacheFrom {
		b.cacheFrom = append(b.cacheFrom, strings.Split(source, ",")...)
	}
	return b, nil
}

var errNoAttestations = errors.New("the image store keeps no attestations: turn provenance and sbom off")
