package oldsite

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// The old host reads its data with a node's program, in a temporary container that has the data mounted read-only and
// has no network. So it needs no root of its own, and the owners are the owners that the project's containers see.

const (
	// SourceVerb is the verb of the program. Its operands are the paths to copy.
	SourceVerb = "source"
	programDir = "corebox-move"
)

// sourceScript takes the size of an archive with the program, and the arguments of docker create. The volumes that it
// removes with its container are the volumes that the image has made for it: Docker keeps the volumes that were mounted by name.
const sourceScript = `size=$1
shift
id=$($docker create "$@") || exit
trap '$docker rm --force --volumes "$id" >/dev/null 2>&1' EXIT
trap exit HUP INT PIPE TERM
head -c "$size" | $docker cp - "$id:/" >&2 || exit
echo copied
$docker start --attach --interactive "$id"
`

// WriteProgram writes the running program as the archive that OpenSource takes.
func WriteProgram(w io.Writer) error {
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		return err
	}
	defer func() { _ = program.Close() }() // it was only read
	info, err := program.Stat()
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	if err := archive.WriteHeader(&tar.Header{Name: programDir + "/box", Mode: 0o755, Size: info.Size()}); err != nil {
		return err
	}
	if _, err := io.Copy(archive, program); err != nil {
		return err
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return compressed.Close()
}

// OpenSource returns a connection of package transfer, which offers the Copies, the Shipped and then the Nested mounts of a Match.
// Its container ends when it is closed.
func (s *Site) OpenSource(ctx context.Context, program []byte, m Match) (io.ReadWriteCloser, error) {
	script, err := Start(s.Login.script(ctx, sourceScript, append([]string{strconv.Itoa(len(program))}, s.sourceArgs(m)...)...))
	if err == nil {
		_, _ = io.Copy(script, bytes.NewReader(program)) // the script says why it has ended
		err = script.expect("copied")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot create a container on %s that reads the data: %w", s.Host, err)
	}
	return source{script}, nil
}

func (s *Site) sourceArgs(m Match) []string {
	options := []string{
		"--interactive", "--user=0:0", "--network=none", "--no-healthcheck", "--log-driver=none", "--security-opt=label=disable",
		"--label=" + projectLabel + "=" + programDir, "--entrypoint=/" + programDir + "/box",
	}
	uses := lists.Map(m.Copies, func(c Copy) Use { return c.Use })
	var paths []string
	for n, c := range append(uses, m.Shipped...) {
		target := fmt.Sprintf("/%s/data/%d", programDir, n)
		fields := []string{"type=bind", "source=" + c.Path}
		if c.Volume != "" {
			fields = []string{"type=volume", "source=" + c.Volume, "volume-nocopy"}
		}
		var mount strings.Builder
		_ = csv.NewWriter(&mount).WriteAll([][]string{append(fields, "target="+target, "readonly")}) // a Builder cannot fail
		options = append(options, "--mount="+strings.TrimSpace(mount.String()))
		paths = append(paths, path.Join(target, c.Subpath))
	}
	for _, use := range m.Nested {
		at := m.indexOfCopyWith(use.Mount)
		paths = append(paths, paths[at]+strings.TrimPrefix(use.location(), m.Copies[at].location()))
	}
	at := slices.IndexFunc(s.Containers, func(c Container) bool { return !c.Image.IsGone }) // any image will do
	return slices.Concat(options, []string{s.Containers[max(at, 0)].Image.ID}, helpercall.HelperArgs(), []string{SourceVerb}, paths)
}

type source struct{ *Script }

// Read has the script's error in place of the end of its output.
func (s source) Read(p []byte) (int, error) {
	n, err := s.Script.Read(p)
	if err != nil && s.Wait() != nil {
		err = s.Wait()
	}
	return n, err
}

// Close lets the program end, which it does also in the middle of a pass.
func (s source) Close() error { return s.WriteCloser.Close() }
