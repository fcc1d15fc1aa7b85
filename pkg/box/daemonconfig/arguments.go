package daemonconfig

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Invocation has the flags that are no settings.
type Invocation struct {
	File     string // "" for DefaultFile
	Validate bool
}

// ParseFlags applies boxd's command line. A flag of dockerd's that boxd lacks is warned about or
// refused, as its key in the file is.
func (c *Config) ParseFlags(call *cli.Call) (Invocation, error) {
	var in Invocation
	var err error
	call.Args, err = c.takeAbsentFlags(call.Args)
	if err != nil {
		return in, cli.Usagef("%w", err)
	}
	o := call.Options("", "boxd\nboxd -H unix:///run/docker.sock -H tcp://127.0.0.1:2375 --data-root /srv/boxd\nboxd --validate --config-file daemon.json")
	o.ShortHelp()
	o.Value(&in.File, 0, "config-file", "FILE", "configuration file (default "+DefaultFile+")")
	o.Flag(&in.Validate, 0, "validate", "check the configuration and exit")
	for _, f := range c.Flags() {
		o.Func(f.Set, f.Short, f.Name, f.Arg, f.Help)
	}
	operands, err := o.Parse()
	if err != nil {
		return in, err
	}
	if len(operands) > 0 {
		return in, cli.Usagef("unexpected argument %q", operands[0])
	}
	if _, err := c.Level(); err != nil {
		return in, cli.Usagef("%w", err)
	}
	return in, nil
}

// CheckFlags is ParseFlags for a command line that does not run.
func (c *Config) CheckFlags(args []string) (Invocation, error) {
	return c.ParseFlags(&cli.Call{Name: "boxd", Args: args, Out: bufio.NewWriter(io.Discard), Err: io.Discard})
}

// takeAbsentFlags returns the arguments without those of absentSettings.
func (c *Config) takeAbsentFlags(args []string) (rest []string, err error) {
	const switches = "rootless selinux-enabled live-restore cri-containerd ip6tables experimental raw-logs"
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		flag, value, hasValue := strings.Cut(word, "=")
		key, isList := absentKey(flag)
		if key == "" {
			rest = append(rest, word)
			continue
		}
		isSwitch := slices.Contains(strings.Fields(switches), key)
		switch {
		case hasValue:
		case isSwitch:
			value = "true"
		case len(args) == 0:
			return nil, fmt.Errorf("%s needs a value", flag)
		default:
			value, args = args[0], args[1:]
		}
		encoded, _ := json.Marshal(value) // a string always can be
		if isList {
			encoded = slices.Concat([]byte("["), encoded, []byte("]"))
		} else if isSwitch && (value == "true" || value == "false") {
			encoded = []byte(value)
		}
		if err := c.applyUnsupported(flag, key, encoded); err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
	}
	return rest, nil
}

// absentKey returns the key in daemon.json for a flag of dockerd's that boxd lacks, or "".
func absentKey(flag string) (key string, isList bool) {
	lists := map[string]string{
		"--authorization-plugin": "authorization-plugins", "--storage-opt": "storage-opts", "--exec-opt": "exec-opts",
		"--add-runtime": "runtimes", "--feature": "features", "--node-generic-resource": "node-generic-resources",
	}
	if key := lists[flag]; key != "" {
		return key, true
	}
	if flag == "-s" {
		return "storage-driver", false
	}
	key, isLong := strings.CutPrefix(flag, "--")
	if isLong && slices.ContainsFunc(absentSettings(), func(a absent) bool { return slices.Contains(strings.Fields(a.keys), key) }) {
		return key, false
	}
	return "", false
}

// AsDockerd returns the arguments with dockerd's meaning for those that came from DOCKER_OPTS, whose
// value is dockerOpts. As boxd's own flags, tcp://:PORT and --tls admit more clients than dockerd's do.
func AsDockerd(args []string, dockerOpts string) []string {
	args = slices.Clone(args)
	given := strings.Fields(strings.NewReplacer(`"`, "", "'", "", `\`, "").Replace(dockerOpts)) // systemd removes the quotes
	hostFlag := regexp.MustCompile(`^(--h[ost]*|-H)=?`)
	wantsTLS, decidesVerify := false, false
	for i, arg := range args {
		flag, value, _ := strings.Cut(arg, "=")
		decidesVerify = decidesVerify || flag == "--tlsverify"
		if !slices.Contains(given, arg) {
			continue
		}
		if flag == "--tls" {
			isOn, _ := strconv.ParseBool(value) // the parser of the flags reports the error
			wantsTLS = isOn || value == ""
		}
		if prefix := hostFlag.FindString(arg); prefix != "" {
			args[i] = prefix + completeHost(arg[len(prefix):])
		} else if i > 0 && hostFlag.FindString(args[i-1]) == args[i-1] {
			args[i] = completeHost(arg)
		}
	}
	if wantsTLS && !decidesVerify {
		args = append(args, "--tlsverify")
	}
	return args
}
