package composefile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const extension = "x-corebox"

func projectKeys() []string {
	return append(project.OptionNames(), "registry-auth", contextKey, envFileKey, backupFirstKey, metadataKey, confinedKey)
}

func serviceKeys() []string {
	return []string{"volumes", "standby", "lock", "address", "ttl", scheduleKey, timezoneKey, timeoutKey, backupKey, privatePorts, httpsKey, certificateKey, checkKey, redirectKey, authKey, trustedKey, stripKey, autoUpdateKey, updateDelayKey, metadataKey, confinedKey, disposableKey}
}

// checkKeys refuses a mapping that has other keys than the valid keys.
func checkKeys(name string, value any, valid []string) (map[string]any, error) {
	if text, _ := value.(string); strings.ContainsAny(text, oddSpaces) {
		return nil, fmt.Errorf("%s has a no-break or zero-width space, so retype it", name)
	}
	given, isMap := value.(map[string]any)
	if !isMap {
		return nil, fmt.Errorf("%s must be a mapping with the keys %s", name, strings.Join(valid, ", "))
	}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		first, _, isDotted := strings.Cut(key, ".")
		switch {
		case !slices.Contains(valid, first):
			return nil, fmt.Errorf("%s has no key %q here; valid are %s", name, key, strings.Join(valid, ", "))
		case isDotted:
			return nil, fmt.Errorf("%s has no key %q; nest the keys, as in '%s'", name, key, nested(key))
		}
	}
	return given, nil
}

// readExtension returns the values of x-corebox as text, and refuses other keys.
func readExtension(extensions types.Extensions, keys []string) (map[string]string, error) {
	for name := range extensions { // checkExtension has not seen the files of a remote include
		if isLikeExtension(name) && name != extension {
			return nil, fmt.Errorf("%s would be ignored; write %s, or a name that is less like it", name, extension)
		}
	}
	value := extensions[extension]
	if value == nil {
		return nil, nil
	}
	given, err := checkKeys(extension, value, keys)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if slices.Contains(append(siteKeys(), backupKey, privatePorts, httpsKey, disposableKey), key) { // each has a reader of its own
			continue
		}
		switch given[key].(type) {
		case string, bool, int:
			settings[key] = fmt.Sprint(given[key])
		default:
			return nil, fmt.Errorf("%s.%s must be a word or a number", extension, key)
		}
	}
	return settings, nil
}

// projectSettings are the top-level x-corebox.
type projectSettings struct {
	RegistryAuth string
	egress       egressChoice
	values       map[string]string
}

func readProjectSettings(extensions types.Extensions) (projectSettings, error) {
	values, err := readExtension(extensions, projectKeys())
	s := projectSettings{RegistryAuth: values["registry-auth"], values: values}
	if err != nil {
		return s, err
	}
	if s.RegistryAuth != "" && !isSecretName(s.RegistryAuth) {
		return s, fmt.Errorf("%s.registry-auth must be the name of a secret of the cluster", extension)
	}
	s.egress, err = readEgress(values)
	return s, err
}

func isSecretName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	return name != "" && len(name) <= 63 && name[0] != '.' && strings.Trim(name, allowed) == ""
}

func (s projectSettings) options() (o project.Options, err error) {
	for _, name := range project.OptionNames() {
		text, isGiven := s.values[name]
		if !isGiven {
			continue
		}
		if err := o.Set(name, text); err != nil {
			return o, fmt.Errorf("%s.%s: %w", extension, name, err)
		}
	}
	return o, nil
}

// parseSetting returns nil for a key that is not given.
func parseSetting[T any](values map[string]string, key string, parse func(string) (T, error)) (*T, error) {
	text, given := values[key]
	if !given {
		return nil, nil
	}
	value, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s.%s: %w", extension, key, err)
	}
	return &value, nil
}

// takeSettings checks all keys of a service's x-corebox, and takes some. Later steps take those for tasks, HTTPS and updates.
func (r *reader) takeSettings(config types.ServiceConfig, s *project.Service) error {
	values, err := readExtension(config.Extensions, serviceKeys())
	if err != nil {
		return err
	}
	volumes, given := values["volumes"]
	if given && volumes != "per-node" {
		return fmt.Errorf("%s.volumes can only be per-node", extension)
	}
	s.PerNode = given
	standby, err := parseSetting(values, "standby", strconv.ParseBool)
	if err != nil {
		return err
	}
	if standby == nil || !*standby {
		if cmp.Or(values["lock"], values["address"], values["ttl"]) != "" {
			return fmt.Errorf("%s has lock, address or ttl, which need 'standby: true'", extension)
		}
		return nil
	}
	if config.GetScale() != 1 || s.Once {
		return errors.New("a service with standbys must have one container, and must keep running")
	}
	s.Lock = &project.Lock{
		Name:      r.discoveryName(cmp.Or(values["lock"], config.Name)),
		Container: cmp.Or(config.ContainerName, r.request.Group+"-"+config.Name+"-1"),
	}
	if err := labels.CheckName(s.Lock.Name); err != nil || len(s.Lock.Name) > maxDiscoveryName {
		return fmt.Errorf("cannot name its lock %q; choose a shorter name of letters and digits with %s.lock", s.Lock.Name, extension)
	}
	ttl, err := parseSetting(values, "ttl", time.ParseDuration)
	if err != nil {
		return err
	}
	if ttl != nil && *ttl != min(max(ttl.Truncate(time.Second), 6*time.Second), 10*time.Minute) {
		return fmt.Errorf("%s.ttl takes whole seconds, from 6s to 10m", extension)
	}
	s.Lock.TTL = values["ttl"]
	s.Lock.Address, err = floatingAddresses(values["address"])
	return err
}

// floatingAddresses drops prefix lengths: the node takes the prefix length of its own address.
func floatingAddresses(text string) (string, error) {
	var all []string
	for word := range strings.FieldsSeq(text) {
		word, _, _ = strings.Cut(word, "/")
		address, err := netip.ParseAddr(word)
		if err != nil || !address.IsGlobalUnicast() || address.Zone() != "" {
			return "", fmt.Errorf("%s.address: %q is no unicast IP address", extension, word)
		}
		all = append(all, address.String())
	}
	return strings.Join(all, " "), nil
}

// checkLocks refuses services that move together, but disagree about where to or how.
func checkLocks(services []project.Service, placements []project.Placement) error {
	for i, a := range services {
		for j, b := range services[:i] {
			if a.Lock == nil || b.Lock == nil {
				continue
			}
			differ := func(x, y string) bool { return x != "" && y != "" && x != y }
			shared := a.Lock.Name == b.Lock.Name
			switch {
			case !shared && a.Lock.Address != "" && a.Lock.Address == b.Lock.Address:
				return fmt.Errorf("services %s and %s have one address, so they need the same %s.lock", b.Name, a.Name, extension)
			case !shared:
			case differ(a.Lock.Address, b.Lock.Address), differ(a.Lock.TTL, b.Lock.TTL), !slices.Equal(placements[i].Constraints, placements[j].Constraints):
				return fmt.Errorf("services %s and %s have one lock, so they need the same constraints, address and ttl", b.Name, a.Name)
			}
		}
	}
	return nil
}

// constraints translates Swarm's syntax.
func (r *reader) constraints(config types.ServiceConfig) (labels.Selector, error) {
	if config.Deploy == nil {
		return nil, nil
	}
	placement := config.Deploy.Placement
	if len(placement.Preferences) > 0 || placement.MaxReplicas > 0 {
		r.warnf("service %s: of deploy.placement only the constraints have an effect: it runs on each node that matches them", config.Name)
	}
	var terms []string
	for _, constraint := range placement.Constraints {
		operator := "="
		key, value, found := strings.Cut(constraint, "==")
		if !found {
			operator = "!="
			key, value, found = strings.Cut(constraint, operator)
		}
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		label, isLabel := strings.CutPrefix(key, "node.labels.")
		switch {
		case !found, strings.ContainsAny(key+value, ",=!"):
			return nil, fmt.Errorf("invalid constraint %q: use KEY == VALUE or KEY != VALUE", constraint)
		case isLabel:
		case key == "node.hostname":
			label = project.NameLabel
		case key == "node.role" && slices.Contains([]string{"manager", "worker"}, value):
			label = project.RoleLabel
		case key == "node.platform.os" && operator+value == "=linux":
			continue
		default:
			return nil, fmt.Errorf("cannot choose nodes by %q: use node.labels.KEY, node.hostname, or node.role with manager or worker", constraint)
		}
		terms = append(terms, label+operator+value)
	}
	selector, err := labels.ParseSelector(strings.Join(terms, ","))
	if err != nil {
		return nil, fmt.Errorf("deploy.placement.constraints: %w", err)
	}
	return selector, nil
}

// asList reads a setting that takes one value or a list of them.
func asList(value any) []any {
	if list, isList := value.([]any); isList {
		return list
	}
	return []any{value}
}
