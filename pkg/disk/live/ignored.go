package live

import (
	"slices"
	"strings"
)

// Ignored returns warnings about the kernel arguments that other systems' live images take, and
// that have no effect on this one. They name no values, which may be secrets.
func Ignored(arguments []string) (warnings []string) {
	if end := slices.Index(arguments, "--"); end >= 0 {
		arguments = arguments[:end]
	}
	for _, kind := range []struct {
		prefixes []string
		advice   string
	}{
		{
			[]string{"ip=", "nameserver=", "rd.route=", "vlan=", "bond=", "bridge=", "team=", "ifname=", "bootdev="},
			"it downloads with DHCP, and takes other network settings from its config",
		},
		{[]string{"coreos.inst."}, "to install, use " + InstallParameter + "=RULE and corebox.config.url=URL"},
		{[]string{"coreos.live."}, "name the directory of its files with " + SourceParameter + "=URL"},
	} {
		var names []string
		for _, argument := range arguments {
			name, _, _ := strings.Cut(argument, "=")
			ofKind := slices.ContainsFunc(kind.prefixes, func(prefix string) bool { return strings.HasPrefix(argument, prefix) })
			isDefault := argument == "ip=dhcp"
			if ofKind && !isDefault && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if len(names) > 0 {
			warnings = append(warnings, "a live boot ignores "+strings.Join(names, ", ")+" on the kernel command line: "+kind.advice)
		}
	}
	return warnings
}
