package apps

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/export"
	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Export writes the project of an application's revision in effect to a directory, which must be empty or not exist.
// It then reads that as a deploy would, and fails if a service would change.
func (c *Client) Export(ctx context.Context, name, dir string) error {
	if name == project.ProxyGroup {
		return fmt.Errorf("%s is the proxy for HTTPS, which has no project; 'appctl https' shows its settings", name)
	}
	if err := export.CheckDir(dir); err != nil {
		return err
	}
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return err
	}
	r, isGuessed, err := c.groups().Exported(ctx, c.Access, name)
	if err != nil {
		return err
	}
	layout, err := export.Lay(r)
	if err != nil {
		return err
	}
	unowned, err := layout.Write(dir)
	if err != nil {
		return err
	}
	c.Say(fmt.Sprintf("wrote revision %d of %s to %s; it has the application's passwords, so only you can enter that directory", c.groups().InEffect(name).Number, name, dir))
	local := func(name string) string { return filepath.Join(dir, filepath.FromSlash(name)) }
	if len(unowned) > 0 {
		owner := layout.Files[unowned[0]].Owner
		c.Warn(fmt.Sprintf("only root can give %d files their owners, such as %d:%d for %s", len(unowned), owner.UID, owner.GID, local(unowned[0])))
	}
	for _, file := range slices.Sorted(maps.Keys(layout.Absolute)) {
		c.Warn(fmt.Sprintf("the project expects %s at %s", local(file), layout.Absolute[file]))
	}
	source := Source{Files: []string{local(layout.ComposeFile)}, Profiles: r.Inputs.Profiles}
	if layout.MountsComposeFile {
		source.Files = []string{local(layout.Dir)}
	}
	if layout.EnvFile != "" && r.Inputs.RefusesEnvFiles {
		c.Warn(fmt.Sprintf("the project has had the variables of %s from the shell; set them there before you deploy", local(layout.EnvFile)))
	} else if layout.EnvFile != "" {
		source.EnvFiles = []string{local(layout.EnvFile)}
	}
	if err := c.checkExport(ctx, name, source, isGuessed); err != nil {
		return err
	}
	c.Say(fmt.Sprintf("a deploy of it changes nothing: cd %s && appctl deploy%s", quote.Needed(local(layout.Dir)), optionsFor(r, layout)))
	return nil
}

func (c *Client) checkExport(ctx context.Context, name string, s Source, isGuessed bool) error {
	cause := ""
	if isGuessed {
		cause = "; the revision has no record of its variables and included files, so complete the export by hand"
	}
	changed, err := c.groups().Differences(ctx, name, s)
	if err != nil {
		return fmt.Errorf("the export is written, but does not deploy yet: %w%s", err, cause)
	}
	if len(changed) > 0 {
		return fmt.Errorf("the export is written, but a deploy of it would change %s%s", strings.Join(changed, ", "), cause)
	}
	return nil
}

// optionsFor returns what a deploy in the project's directory does not find by itself.
func optionsFor(r export.Revision, l export.Layout) (options string) {
	if file := path.Base(l.ComposeFile); strings.HasPrefix(file, export.Prefix) {
		options += " -f " + file
	}
	if l.EnvFile != "" && !r.Inputs.RefusesEnvFiles {
		file, _ := filepath.Rel(l.Dir, l.EnvFile) // both are relative
		options += " --env-file " + quote.Needed(file)
	}
	if !l.NeedsOptions {
		return options
	}
	options += " -p " + r.Name
	for _, profile := range r.Inputs.Profiles {
		options += " --profile " + quote.Needed(profile)
	}
	return options
}
