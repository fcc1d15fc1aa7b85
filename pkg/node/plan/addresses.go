package plan

import (
	"bytes"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// addresses appends the node's addresses to /etc/environment. A value that somebody wrote there wins.
func (p *planner) addresses() {
	const file = config.EnvironmentFile
	if len(p.config.Addresses) == 0 {
		return
	}
	at, planned := p.origin[file]
	if !planned {
		at = p.config.At("")
	}
	e := p.lookup(at, file)
	if e.Kind == change.Absent {
		e = change.NewFile(0o644, "")
	}
	if e.Kind != change.File {
		return
	}
	written := e.Data
	if _, owned := owner(p.Others, file); owned {
		theirs, _ := p.whole.Lookup(file) // p.lookup has reported the error
		theirs, _ = cut(cutParts(theirs, p.Others, file), p.Applied.Appended[file])
		written = slices.Concat(theirs.Data, written)
	}
	added := p.addressLines(at, written)
	if len(added) == 0 {
		return
	}
	if len(written) > 0 && !bytes.HasSuffix(written, []byte("\n")) {
		added = slices.Concat([]byte("\n"), added)
	}
	e.Data = slices.Concat(e.Data, added)
	if _, owns := p.record.Original[file]; !owns {
		part := slices.Concat(p.record.Appended[file], added)
		p.record.Appended[file] = part
		if now := p.actual(at, file); bytes.Equal(p.Applied.Appended[file], part) && bytes.Contains(now.Data, part) {
			e.Data = now.Data // the part stays where it is
		}
	}
	p.set(at, file, e)
}

func (p *planner) addressLines(at position, written []byte) (lines []byte) {
	for _, v := range p.config.Addresses {
		isSet := slices.ContainsFunc(settingLines(written), func(line string) bool { return strings.HasPrefix(line, v.Name+"=") })
		switch {
		case isSet:
		case v.Err == nil:
			lines = append(lines, v.Name+"="+v.Value+"\n"...)
		case v.Required:
			p.Errorf(at, "cannot find the node's address: %v", v.Err)
		case v.Used:
			p.Warnf(at, "%s is not set: %v", v.Name, v.Err)
		}
	}
	return lines
}
