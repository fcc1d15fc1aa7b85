package box

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/buildkit/client"
	buildctl "github.com/moby/buildkit/cmd/buildctl/build"
	"github.com/moby/buildkit/session/auth/authprovider"
	"github.com/moby/buildkit/session/sshforward/sshprovider"
	"github.com/moby/buildkit/util/entitlements"
	"github.com/moby/moby/api/types/container"
	"github.com/spf13/pflag"

	"github.com/corebox-os/corebox/pkg/box/buildkit/options"
)

// classicFlags are the options of docker's build command.
type classicFlags struct{ *pflag.FlagSet }

func (f classicFlags) text(flag string) string { return f.Lookup(flag).Value.String() }

func (f classicFlags) list(flag string) []string {
	if value, ok := f.Lookup(flag).Value.(interface{ GetSlice() []string }); ok {
		return value.GetSlice()
	}
	return nil
}

func (f classicFlags) number(flag string) int64 {
	if size, ok := f.Lookup(flag).Value.(interface{ Value() int64 }); ok {
		return size.Value()
	}
	n, _ := strconv.ParseInt(f.text(flag), 10, 64) // the flag has checked it
	return n
}

// newBuildCall returns the build that a command line asks for.
func newBuildCall(docker command.Cli, f classicFlags, added buildFlags) *buildCall {
	for _, flag := range []string{"compress", "isolation", "security-opt", "squash"} {
		if f.Changed(flag) {
			_, _ = fmt.Fprintf(docker.Err(), "WARNING: --%s has no effect with BuildKit\n", flag)
		}
	}
	host := container.HostConfig{
		NetworkMode: container.NetworkMode(f.text("network")), ExtraHosts: f.list("add-host"), ShmSize: f.number("shm-size"),
		Resources: container.Resources{
			CgroupParent: f.text("cgroup-parent"), Memory: f.number("memory"), MemorySwap: f.number("memory-swap"),
			CPUShares: f.number("cpu-shares"), CPUPeriod: f.number("cpu-period"), CPUQuota: f.number("cpu-quota"),
			CpusetCpus: f.text("cpuset-cpus"), CpusetMems: f.text("cpuset-mems"),
		},
	}
	if ulimits, ok := f.Lookup("ulimit").Value.(*opts.UlimitOpt); ok {
		host.Ulimits = ulimits.GetList()
	}
	return &buildCall{
		buildFlags: added, docker: docker, input: docker.In(), dockerfile: f.text("file"), tags: f.list("tag"), cacheFrom: f.list("cache-from"),
		iidFile: f.text("iidfile"), quiet: f.text("quiet") == "true",
		frontend: options.Build{
			Target: f.text("target"), Platform: f.text("platform"), NoCache: f.text("no-cache") == "true", Pull: f.text("pull") == "true",
			Args:   docker.ConfigFile().ParseProxyConfig(docker.Client().DaemonHost(), opts.ConvertKVStringsToMapWithNil(f.list("build-arg"))),
			Labels: opts.ConvertKVStringsToMap(f.list("label")), Host: host,
		},
	}
}

// configure turns the options into a request. gateway is the address of "host-gateway".
func (b *buildCall) configure(gateway string) (err error) {
	b.solve.Frontend = "dockerfile.v0"
	if b.solve.FrontendAttrs, err = b.frontend.Attrs(gateway); err != nil {
		return err
	}
	const epoch = "SOURCE_DATE_EPOCH" // buildx takes it from the environment
	if value := os.Getenv(epoch); value != "" && b.frontend.Args[epoch] == nil {
		b.solve.FrontendAttrs["build-arg:"+epoch] = value
	}
	if len(b.noCacheFilter) > 0 {
		if b.frontend.NoCache {
			return errors.New("--no-cache and --no-cache-filter cannot be used together")
		}
		b.solve.FrontendAttrs["no-cache"] = strings.Join(b.noCacheFilter, ",")
	}
	b.solve.AllowedEntitlements = b.allow
	if options.HostNetwork(b.solve.FrontendAttrs) {
		b.solve.AllowedEntitlements = append(b.solve.AllowedEntitlements, string(entitlements.EntitlementNetworkHost))
	}
	return errors.Join(buildctl.ValidateAllow(b.allow), b.addProviders(), b.addCaches(), b.addOutputs())
}

// addProviders lets the build ask for registry credentials, secrets and SSH agents.
func (b *buildCall) addProviders() error {
	secrets, err := buildctl.ParseSecret(b.secrets)
	if err != nil {
		return fmt.Errorf("invalid --secret: %w", err)
	}
	configs, err := buildctl.ParseSSH(b.ssh)
	if err != nil {
		return fmt.Errorf("invalid --ssh: %w", err)
	}
	agents, err := sshprovider.NewSSHAgentProvider(configs)
	if err != nil {
		return fmt.Errorf("invalid --ssh: %w", err)
	}
	logins := authprovider.NewDockerAuthProvider(authprovider.DockerAuthProviderConfig{AuthConfigProvider: authprovider.LoadAuthConfig(b.docker.ConfigFile())})
	b.solve.Session = append(b.solve.Session, logins, secrets, agents)
	return nil
}

func (b *buildCall) addCaches() (err error) {
	if b.solve.CacheImports, err = buildctl.ParseImportCache(cacheSources(b.cacheFrom)); err != nil {
		return fmt.Errorf("invalid --cache-from: %w", err)
	}
	if options.InlineCache(b.solve.FrontendAttrs) && !slices.Contains(b.cacheTo, "type=inline") {
		b.cacheTo = append(b.cacheTo, "type=inline")
	}
	if b.solve.CacheExports, err = buildctl.ParseExportCache(b.cacheTo); err != nil {
		return fmt.Errorf("invalid --cache-to: %w", err)
	}
	return nil
}

// cacheSources puts together the values of --cache-from, which docker's flag has split at commas.
// A value without "=" is an image. Any other has one type and one location, so a second starts
// the next value.
func cacheSources(fields []string) (sources []string) {
	hasType, hasLocation := true, true // of the last source
	for _, field := range fields {
		key, _, isPair := strings.Cut(field, "=")
		isType, isLocation := key == "type", key == "ref" || key == "src"
		switch {
		case !isPair:
			sources, hasType, hasLocation = append(sources, "type=registry,ref="+field), true, true
		case len(sources) == 0 || isType && hasType || isLocation && hasLocation:
			sources, hasType, hasLocation = append(sources, field), isType, isLocation
		default:
			sources[len(sources)-1] += "," + field
			hasType, hasLocation = hasType || isType, hasLocation || isLocation
		}
	}
	return sources
}

func (b *buildCall) addOutputs() (err error) {
	var outputs []string
	for _, output := range b.outputs {
		switch {
		case output == "-":
			output = "type=tar,dest=-"
		case slices.Contains(strings.Split(output, ","), "type=docker") && !strings.Contains(output, "dest="):
			output = strings.Replace(output, "type=docker", "type=image", 1)
		case !strings.Contains(output, "="):
			output = `type=local,"dest=` + strings.ReplaceAll(output, `"`, `""`) + `"`
		}
		outputs = append(outputs, output)
	}
	if b.solve.Exports, err = buildctl.ParseOutput(outputs); err != nil {
		return fmt.Errorf("invalid --output: %w", err)
	}
	isImage := func(e client.ExportEntry) bool { return e.Type == client.ExporterImage || e.Type == "registry" }
	if (len(outputs) == 0 || b.load || b.push) && !slices.ContainsFunc(b.solve.Exports, isImage) {
		b.solve.Exports = append(b.solve.Exports, client.ExportEntry{Type: client.ExporterImage, Attrs: map[string]string{}})
	}
	for i, export := range b.solve.Exports {
		if len(b.tags) > 0 && export.Attrs["name"] == "" && export.Type != client.ExporterLocal && export.Type != client.ExporterTar {
			export.Attrs["name"] = strings.Join(b.tags, ",")
		}
		if isImage(export) {
			if b.push || export.Type == "registry" {
				export.Attrs["push"] = "true"
			}
			b.solve.Exports[i].Type = "moby"
		}
	}
	b.solve.Exports = slices.DeleteFunc(b.solve.Exports, func(e client.ExportEntry) bool { return e.Type == "cacheonly" })
	return nil
}
