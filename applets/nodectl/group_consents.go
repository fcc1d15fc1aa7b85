package nodectl

import (
	"cmp"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
)

// setConsents takes the services that each option names.
func setConsents(c *group.Catalog, of func(option string) []string) {
	c.EmptyVolumes, c.ReplaceFiles, c.KeepFiles = of("empty-volumes"), of("replace-files"), of("keep-files")
	c.ShareData, c.SplitData, c.Downgrade = of("share-data"), of("split-data"), of("downgrade")
}

// scopedConsentFlags are those of a command for several groups, so each value begins with its group.
func scopedConsentFlags() (flags []ucli.Flag) {
	for _, option := range []string{"empty-volumes", "replace-files", "keep-files", "share-data", "split-data", "downgrade"} {
		flags = append(flags, &ucli.GenericFlag{Name: option, Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/SERVICE`; may be repeated"})
	}
	return append(flags, &ucli.GenericFlag{Name: "adopt", Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/PROJECT`; may be repeated"})
}

// scopeConsents gives the catalog those of one group.
func scopeConsents(ctx *ucli.Context, c *group.Catalog, name string) {
	of := func(option string) (values []string) {
		for _, text := range repeated.Of(ctx, option) {
			if value, isIts := strings.CutPrefix(text, name+"/"); isIts {
				values = append(values, value)
			}
		}
		return values
	}
	setConsents(c, of)
	c.Adopt = cmp.Or(of("adopt")...)
}

// checkScopes refuses a consent that none of some groups would get.
func checkScopes(ctx *ucli.Context, groups []string) error {
	for _, flag := range scopedConsentFlags() {
		option, seen := flag.Names()[0], map[string]bool{}
		for _, text := range repeated.Of(ctx, option) {
			name, value, _ := strings.Cut(text, "/")
			switch {
			case value == "":
				return cli.Usagef("--%s %s: name the group too, as in --%[1]s GROUP/%[3]s", option, text, name)
			case !slices.Contains(groups, name):
				return cli.Usagef("--%s %s: the directory has no group %q", option, text, name)
			case option == "adopt" && seen[name]:
				return cli.Usagef("group %s can adopt only one project", name)
			}
			seen[name] = true
		}
	}
	return nil
}
