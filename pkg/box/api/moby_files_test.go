package api

import (
	"archive/tar"
	"bytes"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// unpack returns the names of an archive's members, and the content of one.
func unpack(t *testing.T, from io.Reader, file string) (names []string, content string) {
	t.Helper()
	for members := tar.NewReader(from); ; {
		header, err := members.Next()
		if err == io.EOF {
			return names, content
		}
		if err != nil {
			t.Fatal(err)
		}
		if names = append(names, header.Name); header.Name == file {
			content = readAll(t, members)
		}
	}
}

// files copies into containers and out of them, running or not.
func (m *moby) files(t *testing.T) {
	ctx := t.Context()
	for _, name := range []string{"files-still", "files-run"} {
		id := m.create(t, name, "sleep 1000")
		if name == "files-run" {
			need(m.ContainerStart(ctx, id, client.ContainerStartOptions{}))(t)
		}
		content := func() io.Reader {
			return bytes.NewReader(imagetest.Layer(t, map[string]string{"dir/": "", "dir/file": "copied", "dir/link": "-> file"}))
		}
		need(m.CopyToContainer(ctx, id, client.CopyToContainerOptions{DestinationPath: "/tmp", Content: content()}))(t)
		if s := need(m.ContainerStatPath(ctx, id, client.ContainerStatPathOptions{Path: "/tmp/dir/file"}))(t).Stat; s.Name != "file" || s.Size != 6 || s.Mode != 0o755 {
			t.Errorf("%s: a file: %+v", name, s)
		}
		if s := need(m.ContainerStatPath(ctx, id, client.ContainerStatPathOptions{Path: "/tmp/dir/link"}))(t).Stat; s.Mode&fs.ModeSymlink == 0 || s.LinkTarget != "/tmp/dir/file" {
			t.Errorf("%s: a link: %+v", name, s)
		}
		from := need(m.CopyFromContainer(ctx, id, client.CopyFromContainerOptions{SourcePath: "/tmp/dir"}))(t)
		if names, text := unpack(t, from.Content, "dir/file"); !from.Stat.Mode.IsDir() || text != "copied" || !slices.Equal(names, []string{"dir/", "dir/file", "dir/link"}) {
			t.Errorf("%s: out came %v with %q, %+v", name, names, text, from.Stat)
		}
		from.Content.Close()
		changes := need(m.ContainerDiff(ctx, id, client.ContainerDiffOptions{}))(t).Changes
		if !slices.Contains(changes, container.FilesystemChange{Kind: container.ChangeAdd, Path: "/tmp/dir/file"}) || !slices.Contains(changes, container.FilesystemChange{Kind: container.ChangeModify, Path: "/tmp"}) {
			t.Errorf("%s: changes %+v", name, changes)
		}
		all := need(m.ContainerExport(ctx, id, client.ContainerExportOptions{}))(t)
		if names, text := unpack(t, all, "tmp/dir/file"); text != "copied" || !slices.ContainsFunc(names, func(n string) bool { return strings.Trim(n, "./") == "bin/busybox" }) {
			t.Errorf("%s: exported %v with %q", name, names, text)
		}
		all.Close()

		for what, err := range map[string]error{
			"stat":     failure(m.ContainerStatPath(ctx, id, client.ContainerStatPathOptions{Path: "/missing"})),
			"copy out": failure(m.CopyFromContainer(ctx, id, client.CopyFromContainerOptions{SourcePath: "/missing"})),
			"copy in":  failure(m.CopyToContainer(ctx, id, client.CopyToContainerOptions{DestinationPath: "/missing", Content: content()})),
		} {
			if !errdefs.IsNotFound(err) {
				t.Errorf("%s: %s of what is not there: %v", name, what, err)
			}
		}
	}
}
