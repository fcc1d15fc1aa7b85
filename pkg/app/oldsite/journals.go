package oldsite

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A SQLite database that is mounted as a single file has its journals in the container, also after a stop that did not
// close it. The node applies them to its copy. The old host keeps its own as they are.

// Journals returns the journals of the copies of a Match. It must come AFTER Stop.
func (h *Hold) Journals(ctx context.Context, m Match) (all []transfer.SQLiteJournal, err error) {
	changes := map[string][]string{} // by container
	for _, c := range m.Copies {
		found, err := h.site.journalsOf(ctx, c.Use, changes)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	for _, use := range m.Shipped {
		found, err := h.site.journalsOf(ctx, use, changes)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			const format = "%s of service %s is a database whose latest changes are in its container on %s; give the project an empty file in its place, so that it moves in as data"
			return nil, fmt.Errorf(format, use.Mount, use.Service, h.site.Host)
		}
	}
	return all, nil
}

// lastWriters returns the containers whose journals can continue a mounted file: the containers that were running, or else the last to exit.
func (s *Site) lastWriters(file Mount) []Container {
	writers := slices.DeleteFunc(slices.Clone(s.Containers), func(c Container) bool { return c.targetOf(file) == "" })
	if len(writers) == 0 || slices.ContainsFunc(writers, func(c Container) bool { return c.IsActive }) {
		return slices.DeleteFunc(writers, func(c Container) bool { return !c.IsActive })
	}
	return []Container{slices.MaxFunc(writers, func(a, b Container) int { return a.Exited.Compare(b.Exited) })}
}

// targetOf returns where the container can write to a mount's source, or "".
func (c Container) targetOf(source Mount) string {
	return lists.First(c.Mounts, func(m Mount) bool { return m.IsWritable && m.location() == source.location() }).Target
}

// journalsOf remembers in changes what each container has written.
func (s *Site) journalsOf(ctx context.Context, use Use, changes map[string][]string) (all []transfer.SQLiteJournal, err error) {
	if use.Volume != "" && use.Subpath == "" { // a directory
		return nil, nil
	}
	owner := ""
	for _, c := range s.lastWriters(use.Mount) {
		if changes[c.ID] == nil {
			output, err := s.Login.output(ctx, `exec $docker diff "$1"`, c.ID)
			if err != nil {
				return nil, fmt.Errorf("cannot list the files of the container %s on %s: %w", c.Name, s.Host, err)
			}
			changes[c.ID] = strings.Split(string(output), "\n")
		}
		for _, suffix := range transfer.JournalSuffixes() {
			name := c.targetOf(use.Mount) + suffix
			content, err := s.readJournal(ctx, c, name, changes[c.ID])
			if err != nil {
				return nil, fmt.Errorf("cannot read the journal %s in the container %s on %s: %w", name, c.Name, s.Host, err)
			}
			if len(content) == 0 || content[0] == 0 { // SQLite has cleared it
				continue
			}
			if owner != "" && owner != c.Name {
				return nil, fmt.Errorf("the containers %s and %s on %s each have a journal of their own for %s; mount its directory there instead", owner, c.Name, s.Host, use.Mount)
			}
			owner = c.Name
			all = append(all, transfer.SQLiteJournal{Service: use.Service, Target: use.Target, Suffix: suffix, Content: content})
		}
	}
	return all, nil
}

// readJournal returns nil unless a container has the file outside its mounts. changes are the lines of `docker diff`.
func (s *Site) readJournal(ctx context.Context, c Container, name string, changes []string) ([]byte, error) {
	isMounted := slices.ContainsFunc(c.Mounts, func(m Mount) bool { return isBelow(m.Target, name) })
	hasNamesake := slices.ContainsFunc(changes, func(line string) bool { return !strings.HasPrefix(line, "D ") && path.Base(line) == path.Base(name) })
	if isMounted || !hasNamesake { // a link in the image may lead to another directory
		return nil, nil
	}
	output, err := s.Login.output(ctx, `exec $docker cp "$1:$2" -`, c.ID, name)
	isElsewhere := len(output) == 0 && !slices.Contains(changes, "A "+name) && !slices.Contains(changes, "C "+name)
	if err != nil && isElsewhere {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	archive := tar.NewReader(bytes.NewReader(output))
	header, err := archive.Next()
	if err != nil || header.Typeflag != tar.TypeReg {
		return nil, err
	}
	if header.Size > maxOutput { // a sparse file
		return nil, fmt.Errorf("it has more than %d MiB", maxOutput>>20)
	}
	return io.ReadAll(archive)
}
