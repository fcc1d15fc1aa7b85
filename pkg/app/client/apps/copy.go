package apps

import (
	"archive/tar"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/app/tarcopy"
)

// Stdio is the local path that stands for a tar archive on a standard stream.
const Stdio = "-"

// A Copy is one use of `appctl cp`.
type Copy struct {
	Local, Remote       string // the paths
	Archive, FollowLink bool   // as for `docker cp`
	Snapshot            string // the beginning of an ID, or "latest"
	Dump                bool   // Remote is only a name for the snapshot's dump, which Stdio gets as it is

	In  io.Reader
	Out io.Writer
	// Connect opens a session on the service's node.
	Connect func() (io.ReadWriteCloser, error)
	// Notef tells the user of the progress.
	Notef func(format string, args ...any)
}

func (c Copy) warnf(format string, args ...any) { c.Notef("warning: "+format, args...) }

func (c Copy) run(ctx context.Context, request console.Copy, in io.Reader, out io.Writer) error {
	conn, err := c.Connect()
	if err != nil {
		return err
	}
	_, err = console.RunOn(ctx, conn, console.Request{Copy: request}, in, out, notes(c.Notef))
	return err
}

// notes takes one line with each write.
type notes func(string, ...any)

func (n notes) Write(line []byte) (int, error) {
	n("%s", strings.TrimSpace(string(line)))
	return len(line), nil
}

// Upload copies Local to Remote.
func (c Copy) Upload(ctx context.Context) (err error) {
	request := console.Copy{Path: c.Remote, Name: tarcopy.RootOf(filepath.ToSlash(c.Local)), Chown: c.Archive}
	if c.Local == Stdio {
		request.Name, request.IsStream = tarcopy.Content, true
		return c.run(ctx, request, c.In, io.Discard)
	}
	source := c.Local
	if _, err := os.Lstat(source); err != nil {
		return err
	}
	namesDirectory := request.Name == tarcopy.Content || os.IsPathSeparator(source[len(source)-1])
	if c.FollowLink || namesDirectory {
		source, err = filepath.EvalSymlinks(source)
		if err != nil {
			return err
		}
	}
	pack := func(to io.Writer) error {
		return tarcopy.Write(to, request.Name, func(visit tarcopy.Visitor) error { return tarcopy.Walk(source, c.warnf, visit) })
	}
	return tarcopy.Pipe(pack, func(archive io.Reader) error { return c.run(ctx, request, archive, io.Discard) })
}

// Download copies Remote to Local.
func (c Copy) Download(ctx context.Context) error {
	request := console.Copy{Path: c.Remote, FollowLink: c.FollowLink, Snapshot: c.Snapshot, Dump: c.Dump}
	root := tarcopy.RootOf("/" + c.Remote)
	fetch := func(to io.Writer) error { return c.run(ctx, request, strings.NewReader(""), to) }
	if c.Local == Stdio {
		return tarcopy.Pipe(fetch, func(archive io.Reader) error { return c.print(archive, root) })
	}
	x, err := tarcopy.NewExtraction(c.Local, root, c.Archive, c.warnf)
	if err != nil {
		return err
	}
	return tarcopy.Pipe(fetch, func(archive io.Reader) error {
		final, err := x.Read(archive)
		if err == nil {
			c.Notef("copied to %s", final)
		}
		return err
	})
}

// print ends the archive only if the node has reported success.
func (c Copy) print(archive io.Reader, root string) error {
	if !c.Dump {
		return tarcopy.Write(c.Out, root, func(visit tarcopy.Visitor) error { return tarcopy.Each(archive, root, visit) })
	}
	return tarcopy.Each(archive, root, func(_ *tar.Header, content io.Reader) error {
		_, err := io.Copy(c.Out, content)
		return err
	})
}

// Salvage has the node put the files of a leftover into the service's mounts. With Remote, one mount gets the files at that path.
func (c Copy) Salvage(ctx context.Context, leftover, mount string, isDryRun bool) error {
	request := console.Copy{Salvage: true, Leftover: leftover, Path: c.Remote, Mount: mount, DryRun: isDryRun}
	return c.run(ctx, request, strings.NewReader(""), io.Discard)
}
