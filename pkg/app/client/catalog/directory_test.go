package catalog

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/control/keys"
)

func TestWhichGroupsADirectoryDeletes(t *testing.T) {
	f := newFleet(t, 1)
	for _, name := range []string{"db", "gone", "web"} {
		f.expect(name, "", file("/etc/"+name, "1"), "revision 1 is on 1 of 1 nodes")
	}
	f.expect("gone", "", nil, "deleted; no node has its config")
	f.expect("narrow", "!role", file("/etc/narrow", "1"), "revision 1 is on 1 of 1 nodes")
	f.expect("foreign", "", file("/etc/foreign", "1"), "revision 1 is on 1 of 1 nodes")
	for _, name := range []string{"db", "gone", "narrow", "web"} {
		f.put(string(keys.Applied(name)), "{}")
	}
	for _, test := range []struct{ files, allowed, want string }{
		{"web.bu .db.bu.swp README.md", "", "deletes [db narrow]"},
		{"web.bu db/config.bu", "", "deletes [narrow]"},
		{"web.bu", "web db", "deletes [db]"},
		{"web.bu DB.bu.txt", "", "has the name of a group"},
		{"web.bu db/notes", "", "has the name of a group"},
		{"README.md", "", "has no config"},
		{"compose.yaml", "", "does not name a group"},
		{"web.bu web.yaml", "", "both"},
		{"narrow.bu", "", "would spread"},
		{"db.bu", "web", "can set only"},
	} {
		dir := t.TempDir()
		for i, name := range strings.Fields(test.files) {
			f.must(os.MkdirAll(filepath.Dir(dir+"/"+name), 0o755))
			f.must(os.WriteFile(dir+"/"+name, file(fmt.Sprint("/etc/new", i), ""), 0o644))
		}
		c := f.open()
		if test.allowed != "" {
			c.allowed = strings.Fields(test.allowed)
		}
		all, err := OpenDirectory(DirectoryRequest{Dir: dir, Log: func(string) io.Writer { return io.Discard }})
		if err == nil {
			all, err = c.ReadDirectory(t.Context(), all)
		}
		if got := fmt.Sprint("deletes ", all.Extra, err, all.Faults); !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
