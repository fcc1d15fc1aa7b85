package tar

import (
	"archive/tar"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/quote"
)

// wanted says whether a member is among the operands and not excluded.
func (t *tool) wanted(name string) bool {
	name = strings.TrimSuffix(name, "/")
	if t.excluded(name) {
		return false
	}
	if len(t.operands) == 0 {
		return true
	}
	wanted, listed := false, quote.Escaped(name) // an operand may come from the output of -t
	for _, o := range t.operands {
		asked := strings.TrimSuffix(o.name, "/")
		if isAtOrBelow(name, asked) || isAtOrBelow(listed, asked) || t.wildcards && matchBelow(asked, name) {
			t.found[o.name] = true
			wanted = true
		}
	}
	return wanted
}

func isAtOrBelow(name, top string) bool {
	rest, ok := strings.CutPrefix(name, top)
	return ok && (rest == "" || rest[0] == '/')
}

// excluded matches the patterns with the whole name and with every end of it that begins
// behind a slash, as GNU tar does; what is below a match is excluded too.
func (t *tool) excluded(name string) bool {
	name = strings.TrimSuffix(name, "/")
	for _, pattern := range t.exclude {
		for rest, more := name, true; more; {
			if matchBelow(pattern, rest) {
				return true
			}
			_, rest, more = strings.Cut(rest, "/")
		}
	}
	return false
}

// matchBelow matches a pattern with a name or one of the folders that it begins with.
func matchBelow(pattern, name string) bool {
	for {
		if glob.Match(pattern, name, false) {
			return true
		}
		end := strings.LastIndexByte(name, '/')
		if end <= 0 {
			return false
		}
		name = name[:end]
	}
}

// print shows a member: its name, or with details what ls -l would say.
func (t *tool) print(h *tar.Header, details int) {
	w, name := t.call.Out, quote.Escaped(h.Name)
	if t.create && t.file == "-" || t.toStdout { // standard output is taken
		fmt.Fprintln(t.call.Err, name)
		return
	}
	if details == 0 {
		fmt.Fprintln(w, name)
		return
	}
	kinds := map[byte]uint32{
		tar.TypeDir: unix.S_IFDIR, tar.TypeSymlink: unix.S_IFLNK, tar.TypeChar: unix.S_IFCHR,
		tar.TypeBlock: unix.S_IFBLK, tar.TypeFifo: unix.S_IFIFO,
	}
	kind := cmp.Or(kinds[h.Typeflag], unix.S_IFREG)
	mode := filemode.String(uint32(h.Mode) | kind)
	size, link := strconv.FormatInt(h.Size, 10), ""
	switch h.Typeflag {
	case tar.TypeLink:
		mode, link = "h"+mode[1:], " link to "+h.Linkname
	case tar.TypeSymlink:
		link = " -> " + h.Linkname
	case tar.TypeChar, tar.TypeBlock:
		size = fmt.Sprintf("%d,%d", h.Devmajor, h.Devminor)
	}
	user, group := h.Uname, h.Gname
	if user == "" || t.numeric {
		user = strconv.Itoa(h.Uid)
	}
	if group == "" || t.numeric {
		group = strconv.Itoa(h.Gid)
	}
	who := user + "/" + group
	t.width = max(t.width, len(who)+1+len(size))
	fmt.Fprintf(w, "%s %s %*s %s %s%s\n", mode, who, t.width-len(who)-1, size, h.ModTime.Local().Format("2006-01-02 15:04"), name, quote.Escaped(link))
}
