package updatectl

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (r releaseCall) verify() error {
	location := cmp.Or(r.flags.Args().First(), r.flags.String("repo"))
	if strings.HasPrefix(location, "s3://") {
		return cli.Usagef("cannot verify a bucket as nodes do: name the URL at which they read it")
	}
	validFor, err := r.duration("valid-for")
	if err != nil {
		return err
	}
	root, err := r.trustedRoot()
	if err != nil {
		return err
	}
	source := r.sourceOf(location)
	// A URL has no root of its own to offer, and a named source is trusted before its copy.
	if root == nil && cli.IsDirectory(source) && (isURL(location) || r.flags.IsSet("source")) {
		root, err = release.FirstRoot(source)
		if err != nil {
			return err
		}
	}
	o := release.VerifyOptions{Root: root, ValidFor: validFor, MetadataOnly: r.flags.Bool("metadata-only"), Log: r.repo.Log}
	m, err := release.Verify(r.flags.Context, location, o)
	if err != nil {
		return err
	}
	compared, err := r.compare(location, source, root)
	if err != nil {
		return err
	}
	checked, releases := "metadata and payloads", 0
	if o.MetadataOnly {
		checked = "metadata"
	}
	for _, item := range m.All() {
		if len(item.Payloads) > 0 {
			releases++
		}
	}
	r.printf("%s verified%s; releases: %d\n", checked, compared, releases)
	return nil
}

// sourceOf returns what a location should be a copy of, or "".
func (r releaseCall) sourceOf(location string) string {
	if r.flags.IsSet("source") {
		return r.flags.String("source")
	}
	_, errNoRepository := release.FirstRoot(r.repo.Dir)
	isCopy := isURL(location) || (cli.IsDirectory(location) && !release.Inside(r.repo.Dir, location))
	if errNoRepository != nil || !isCopy {
		return ""
	}
	return r.repo.Dir
}

// compare returns a remark for the verdict.
func (r releaseCall) compare(mirror, source string, root []byte) (string, error) {
	if source == "" {
		return "", nil
	}
	if !isURL(mirror) && !cli.IsDirectory(mirror) {
		return "", cli.Usagef("cannot compare a bundle with --source")
	}
	err := release.Compare(r.flags.Context, mirror, source, root)
	if errors.Is(err, release.ErrOtherRepository) && !r.flags.IsSet("source") {
		return ", and not compared with --repo, which is another repository", nil
	}
	return ", and the same as in the source", err
}

func isURL(location string) bool { return strings.Contains(location, "://") }

// trustedRoot is nil without --root. The file may be a publisher.json, which has the root in it.
func (r releaseCall) trustedRoot() ([]byte, error) {
	if !r.flags.IsSet("root") {
		return nil, nil
	}
	root, err := os.ReadFile(r.flags.String("root"))
	if err != nil {
		return nil, cli.Cannot("read", r.flags.String("root"), err)
	}
	var publisher struct{ Root json.RawMessage }
	if json.Unmarshal(root, &publisher) == nil && publisher.Root != nil {
		return publisher.Root, nil
	}
	return root, nil
}

func (r releaseCall) mirror() error {
	source, target := r.operands[0], r.operands[1]
	if strings.HasPrefix(source, "s3://") {
		return cli.Usagef("cannot copy from a bucket directly: name the URL at which nodes read it")
	}
	if target == "" {
		return cli.Usagef("cannot mirror into an empty name")
	}
	root, err := r.trustedRoot()
	if err != nil {
		return err
	}
	ctx, stop := r.interruptible()
	defer stop()
	var done release.Mirrored
	err = r.repo.At(ctx, target, func() (err error) {
		target = r.repo.Location()
		done, err = r.repo.Mirror(ctx, source, release.MirrorOptions{Root: root, Delete: r.flags.Bool("delete")})
		return err
	})
	if err != nil {
		return err
	}
	r.printf("%s is up to date; payloads copied: %d (%sB)\n", target, done.Payloads, size.HumanSI(uint64(done.Bytes)))
	if r.flags.Bool("delete") {
		r.printRemoved("deleted", done.Removed)
	}
	return nil
}

func (r releaseCall) prune() error {
	o := release.PruneOptions{Keep: r.flags.Int("keep"), DryRun: r.flags.Bool("dry-run"), Extensions: r.flags.Bool("extensions")}
	removed, err := r.repo.Prune(o)
	if err != nil {
		return err
	}
	if o.DryRun {
		r.printRemoved("to delete", removed)
	} else {
		r.printRemoved("deleted", removed)
	}
	return nil
}

func (r releaseCall) printRemoved(what string, removed release.Removed) {
	if len(removed.Releases) > 0 {
		r.printf("releases %s: %s\n", what, strings.Join(removed.Releases, ", "))
	}
	r.printf("files %s: %d (%sB)\n", what, removed.Files, size.HumanSI(uint64(removed.Bytes)))
}

func (r releaseCall) restore() error {
	if err := r.repo.Restore(); err != nil {
		return err
	}
	return r.show(r.printAll)
}

func (r releaseCall) repair() error {
	if err := r.repo.Repair(); err != nil {
		return err
	}
	return r.show(r.printAll)
}

func (r releaseCall) download() error {
	location := r.operands[0]
	if strings.HasPrefix(location, "s3://") {
		return cli.Usagef("cannot read a bucket as nodes do: name the URL at which they read it")
	}
	if len(r.operands) == 1 && r.flags.IsSet("output") {
		return cli.Usagef("cannot use --output without the name of a file")
	}
	root, err := r.trustedRoot()
	if err != nil {
		return err
	}
	ctx, stop := r.interruptible()
	defer stop()
	o := release.FileOptions{Root: root, Platform: r.repo.Platform, Version: r.flags.String("release")}
	if len(r.operands) == 2 {
		o.Suffix = r.operands[1]
		file, err := release.SaveFile(ctx, location, r.flags.String("output"), o)
		if err == nil {
			r.printf("wrote %s, which matches its signed hash\n", file)
		}
		return err
	}
	files, err := release.ListFiles(ctx, location, o)
	if err != nil {
		return err
	}
	rows := [][]string{{"NAME", "SIZE"}}
	for _, f := range files {
		rows = append(rows, []string{f.Name, size.HumanSI(uint64(f.Size)) + "B"})
	}
	return r.printTable(rows)
}
