package composefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// A draft is one service on its way to a project.Service.
type draft struct {
	*reader
	project.Service
	config   types.ServiceConfig
	alone    *types.Project // has only the service, and what it uses
	size     int            // of Files
	shipped  map[string]bool
	warned   map[string]bool // the formats that warnOnce has used
	isShared bool            // the directory that is being packed may have the secrets of other groups
}

func (r *reader) service(name string) (project.Service, project.Placement, error) {
	alone, err := r.project.WithSelectedServices([]string{name}, types.IgnoreDependencies)
	if err != nil {
		return project.Service{}, project.Placement{}, err
	}
	d := &draft{reader: r, config: alone.Services[name], alone: alone, shipped: map[string]bool{}, Owners: map[string]project.Owner{}, warned: map[string]bool{}}
	d.config.DependsOn = maps.Clone(r.project.Services[name].DependsOn)
	d.Name, d.RegistryAuth, d.Once = name, r.settings.RegistryAuth, r.isAwaited(name)
	d.dropBuildTime()
	placement := project.Placement{Name: name, After: slices.Sorted(maps.Keys(d.config.DependsOn)), Once: d.Once}
	placement.Constraints, err = r.constraints(d.config)
	if err != nil {
		return d.Service, placement, err
	}
	if err := r.takeSettings(d.config, &d.Service); err != nil {
		return d.Service, placement, err
	}
	for _, step := range []func() error{d.check, d.checkUlimits, d.warnIgnored, d.warnOfUpdateConfig, d.checkDrivers, d.checkPaths, d.takeTasks, d.takeMounts, d.takeDisposable, d.takeConfigs, d.takeSecrets, d.takePorts, d.takeRoutes, d.encode, d.takeEgress} {
		if err := step(); err != nil {
			return d.Service, placement, err
		}
	}
	return d.Service, placement, nil
}

// isAwaited reports whether another service waits for this service to complete.
func (r *reader) isAwaited(name string) bool {
	for _, other := range r.project.Services {
		if other.DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully {
			return true
		}
	}
	return false
}

// dropBuildTime removes what has done its work on this host, and would refer to its files.
func (d *draft) dropBuildTime() {
	c := &d.config
	c.Build, c.Develop, c.Profiles, c.EnvFiles, c.LabelFiles = nil, nil, nil, nil, nil
	c.PullPolicy, c.PullRefreshAfter = "", ""
	d.alone.Services[d.Name] = *c
	d.alone = d.alone.WithoutUnnecessaryResources()
}

func (d *draft) check() error {
	c := d.config
	restart := c.Restart
	if c.Deploy != nil && c.Deploy.RestartPolicy != nil {
		restart = c.Deploy.RestartPolicy.Condition
	}
	endless := slices.Contains([]string{types.RestartPolicyAlways, types.RestartPolicyUnlessStopped, "any"}, restart)
	mayEnd := restart != "" && !endless
	d.Completes = d.Once || mayEnd
	switch {
	case c.Provider != nil || len(c.Models) > 0:
		return errors.New("provider and models need plugins of Docker Desktop, which a node does not have")
	case d.Once && endless:
		return fmt.Errorf("others wait for it to complete, so it cannot have 'restart: %s'", restart)
	case slices.ContainsFunc(c.PreStart, func(h types.PreStartHook) bool { return len(h.EnvFiles)+len(h.LabelFiles) > 0 }):
		return errors.New("a pre_start hook cannot have env_file or label_file in a group; use environment and labels")
	}
	for label := range c.Labels {
		if strings.HasPrefix(label, project.GroupLabel) || label == project.LockLabel || label == egress.Label {
			return fmt.Errorf("the label %s is reserved", label)
		}
		if label == egress.MetadataLabel {
			return fmt.Errorf("the label %s is reserved; use %s.metadata instead", label, extension)
		}
	}
	for _, hook := range c.PreStart {
		if _, isSet := hook.Labels[egress.Label]; isSet { // it would win over the service's
			return fmt.Errorf("the label %s is reserved", egress.Label)
		}
	}
	if c.GetScale() > 1 && c.Deploy != nil && c.Deploy.Replicas != nil {
		d.warnf("service %s: deploy.replicas is the number of containers on EACH of its nodes", d.Name)
	}
	return nil
}

// checkDrivers refuses here what would fail only in a node's turn.
func (d *draft) checkDrivers() error {
	if runtime := d.config.Runtime; runtime != "" && runtime != "runc" {
		return fmt.Errorf("it needs the runtime %s, and a node has only runc; remove 'runtime', or use an image that runs there", runtime)
	}
	logDrivers := []string{"json-file", "local", "journald", "syslog", "fluentd", "none"}
	if l := d.config.Logging; l != nil && l.Driver != "" && !slices.Contains(logDrivers, l.Driver) {
		return fmt.Errorf("it needs the log driver %s, and a node has only %s", l.Driver, strings.Join(logDrivers, ", "))
	}
	for name, network := range d.alone.Networks {
		switch network.Driver {
		case "", "bridge", "macvlan", "ipvlan":
		case "overlay":
			return fmt.Errorf("the network %s is an overlay, which a cluster does not have; remove its driver, and publish the ports that other nodes need", name)
		default:
			return fmt.Errorf("the network %s has the driver %s, and a node has only bridge, macvlan and ipvlan", name, network.Driver)
		}
	}
	for name, volume := range d.alone.Volumes {
		if volume.Driver != "" && volume.Driver != "local" {
			return fmt.Errorf("the volume %s has the driver %s, and a node has only local, which also mounts NFS", name, volume.Driver)
		}
	}
	return nil
}

func (d *draft) takePorts() error {
	c := &d.config
	if c.ContainerName != "" {
		d.Claims = append(d.Claims, "name "+c.ContainerName)
	}
	c.Ports = slices.Clone(c.Ports)
	for i, port := range c.Ports {
		port.Protocol = strings.ToLower(port.Protocol) // as the engine does; Compose does it only for the short form
		c.Ports[i] = port
		claim := "port " + port.Published + "/" + port.Protocol
		if port.HostIP != "" {
			claim += " on " + port.HostIP
		}
		engineChooses := port.Published == "" || port.Published == "0" || strings.Contains(port.Published, "-")
		if !engineChooses {
			d.Claims = append(d.Claims, claim)
		}
	}
	_, chosen := c.Labels[service.LabelPrefix+"ignore"]
	tooMany := len(c.Ports) > service.MaxPorts || len(d.discoveryName(d.Name)) > maxDiscoveryName-len("-65535")
	if tooMany && len(c.Ports) > 0 && !chosen && c.Labels[service.LabelPrefix+"name"] == "" {
		d.warnf("service %s is not registered for discovery: it publishes more than %d ports, or its name is too long", d.Name, service.MaxPorts)
		c.Labels = c.Labels.Add(service.LabelPrefix+"ignore", "true")
	}
	d.Published = len(c.Ports) > 0 && d.isRegistered(*c) && len(c.Expose) == 0 && !slices.ContainsFunc(c.Ports, func(p types.ServicePortConfig) bool { return !keepsNumber(p) })
	return nil
}

// encode takes the form that `docker compose config` prints, which Compose reads back unchanged.
func (d *draft) encode() error {
	d.config.Extensions = nil
	d.alone.Services[d.Name], d.alone.Extensions = d.config, nil
	text, err := d.alone.MarshalYAML()
	if err != nil {
		return err
	}
	var model struct {
		Services                            map[string]map[string]any
		Networks, Volumes, Configs, Secrets map[string]any
	}
	if err := yaml.Unmarshal(text, &model); err != nil {
		return err
	}
	keys, err := encodeEach(model.Services[d.Name])
	if err != nil {
		return err
	}
	kinds := map[string]map[string]json.RawMessage{}
	for kind, all := range map[string]map[string]any{"networks": model.Networks, "volumes": model.Volumes, "configs": model.Configs, "secrets": model.Secrets} {
		kinds[kind], err = encodeEach(all)
		if err != nil {
			return err
		}
	}
	d.Definition, d.Resources = keys, kinds
	d.findHidden()
	return nil
}

func encodeEach(values map[string]any) (map[string]json.RawMessage, error) {
	encoded := map[string]json.RawMessage{}
	for key, value := range values {
		text, err := json.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("cannot encode %s: %w", key, err)
		}
		encoded[key] = text
	}
	return encoded, nil
}

// findHidden lists the values in the service that its Compose files do not spell out.
func (d *draft) findHidden() {
	settings := d.Settings
	settings.Routes = nil // a name with a certificate is public
	settings.Owners = nil // an ID may be equal to a variable
	keys := settings.Stored()
	maps.Copy(keys, d.Definition)
	all, _ := json.Marshal([]any{keys, d.Resources, string(d.Password)}) // it is JSON already
	for value := range d.values {
		quoted, _ := json.Marshal(value) // a string always encodes
		if strings.Contains(string(all), string(quoted[1:len(quoted)-1])) {
			d.Hidden = append(d.Hidden, value)
		}
	}
	written := d.written.Services[d.Name].Environment
	for variable, value := range d.config.Environment {
		if value == nil || *value == "" || isPublic(variable) {
			continue
		}
		fromFile := written[variable] == nil
		passedOn := d.project.Environment[variable] == *value || d.passed[variable+"="+*value]
		if fromFile || passedOn {
			d.Hidden = append(d.Hidden, *value)
		}
	}
	slices.Sort(d.Hidden)
	d.Hidden = slices.Compact(d.Hidden)
}
