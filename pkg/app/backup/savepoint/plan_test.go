package savepoint

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// listed takes names, with a slash after each directory.
func listed(names string) (files []file) {
	for name := range strings.FieldsSeq(names) {
		var f file
		f.Name, f.Mode = strings.TrimSuffix(name, "/"), unix.S_IFREG
		if f.Name != name {
			f.Mode = unix.S_IFDIR
		}
		files = append(files, f)
	}
	return files
}

func TestWhatARollbackDoesToNames(t *testing.T) {
	for name, c := range map[string]struct{ earlier, present, leaving, arriving, finishing string }{
		"no change":                    {"./ d/ intact", "./ d/ intact", "", "", ""},
		"no place":                     {"", "", "", "", ""},
		"a new volume":                 {"", "./ d/ d/a", "d", "", ""},
		"a new single file":            {"", ".", ".", "", ""},
		"a single file is a directory": {".", "./ a", ".", ".", "."},
		"an added file":                {"./ d/", "./ d/ d/a", "d/a", "", "d"},
		"a file is a directory":        {"./ a", "./ a/ a/b", "a", "a", "a ."},
		"a directory is a file":        {"./ a d/", "./ d", "d", "d a", "d a ."},
	} {
		change := planChange(listed(c.earlier), listed(c.present), map[string]string{"intact": "intact"}, nil)
		var arriving, finishing []string
		for _, a := range change.Arriving {
			arriving = append(arriving, a.Names...)
		}
		for _, f := range change.Finishing {
			finishing = append(finishing, f.Name)
		}
		require.Equal(t, c.leaving, strings.Join(change.Leaving, " "), name)
		require.Equal(t, c.arriving, strings.Join(arriving, " "), name)
		require.Equal(t, c.finishing, strings.Join(finishing, " "), name)
	}
}

func TestOnlyAFileThatIsProvedUnchangedIsNotReadAgain(t *testing.T) {
	known := listed("a")[0]
	known.Sums, known.IsSettled = make([]sum, 1), true
	for name, c := range map[string]struct {
		change func(earlier *file)
		isRead bool
	}{
		"no change":             {func(*file) {}, false},
		"not settled":           {func(f *file) { f.IsSettled = false }, true},
		"another inode":         {func(f *file) { f.Number++ }, true},
		"another ctime":         {func(f *file) { f.Changed++ }, true},
		"another mtime":         {func(f *file) { f.Modified.Sec++ }, true},
		"another size":          {func(f *file) { f.Size++ }, true},
		"another mode":          {func(f *file) { f.Mode++ }, true},
		"it was a further link": {func(f *file) { f.First = "b" }, true},
	} {
		had, now := known, listed("a")
		c.change(&had)
		unread := inherit(now, map[string]*file{"a": &had}, nil)
		require.Equal(t, c.isRead, len(unread) == 1, name)
		require.Equal(t, c.isRead, now[0].Sums == nil, name)
		if !c.isRead {
			require.Equal(t, had, now[0], name)
		}
	}

	now := listed("a link")
	now[1].First = "a"
	require.Empty(t, inherit(now, nil, map[string]*file{"a": &known}))
	require.Equal(t, known, now[0], "the baseline has it")
}
