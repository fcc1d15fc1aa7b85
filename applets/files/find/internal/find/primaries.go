package find

import (
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// primaries is everything that begins with a dash, but for -newerXY.
func (p *parser) primaries() map[string]primary {
	follow := option(func() { p.Links = tree.Logical })
	depth := option(func() { p.contentsFirst, p.hasDepth = true, true })
	oneDevice := option(func() { p.oneDevice = true })
	return map[string]primary{
		// the whole search
		"-depth":     depth,
		"-d":         depth,
		"-follow":    follow,
		"-maxdepth":  p.depth(&p.maxDepth),
		"-mindepth":  p.depth(&p.minDepth),
		"-mount":     oneDevice,
		"-xdev":      oneDevice,
		"-noleaf":    option(func() {}),
		"-warn":      option(func() {}),
		"-nowarn":    option(func() {}),
		"-regextype": p.text(p.setDialect),

		// names
		"-name":      p.pattern(name, false),
		"-iname":     p.pattern(name, true),
		"-path":      p.pattern(path, false),
		"-wholename": p.pattern(path, false),
		"-ipath":     p.pattern(path, true),
		"-lname":     p.pattern(target, false),
		"-ilname":    p.pattern(target, true),
		"-regex":     p.regex(false),
		"-iregex":    p.regex(true),

		// what the file is
		"-type":     p.text(p.kind(func(f *tree.File) uint32 { return f.Kind() })),
		"-xtype":    p.text(p.kind(p.otherKind)),
		"-empty":    func() (test, error) { return p.empty, nil },
		"-size":     p.text(p.size),
		"-perm":     p.text(p.perm),
		"-links":    p.number(func(s *unix.Stat_t) int64 { return int64(s.Nlink) }),
		"-inum":     p.number(func(s *unix.Stat_t) int64 { return int64(s.Ino) }),
		"-uid":      p.number(func(s *unix.Stat_t) int64 { return int64(s.Uid) }),
		"-gid":      p.number(func(s *unix.Stat_t) int64 { return int64(s.Gid) }),
		"-user":     p.text(p.user),
		"-group":    p.text(p.group),
		"-nouser":   func() (test, error) { return p.nameless(false), nil },
		"-nogroup":  func() (test, error) { return p.nameless(true), nil },
		"-samefile": p.text(p.sameFile),
		"-fstype":   p.text(p.fileSystem),

		"-readable":   func() (test, error) { return access(unix.R_OK), nil },
		"-writable":   func() (test, error) { return access(unix.W_OK), nil },
		"-executable": func() (test, error) { return access(unix.X_OK), nil },

		// times
		"-atime":  p.number(p.age(accessed, day)),
		"-ctime":  p.number(p.age(changed, day)),
		"-mtime":  p.number(p.age(modified, day)),
		"-amin":   p.text(p.minutes(accessed)),
		"-cmin":   p.text(p.minutes(changed)),
		"-mmin":   p.text(p.minutes(modified)),
		"-newer":  func() (test, error) { return p.newer('m', 'm') },
		"-anewer": func() (test, error) { return p.newer('a', 'm') },
		"-cnewer": func() (test, error) { return p.newer('c', 'm') },

		// actions
		"-true":    func() (test, error) { return always, nil },
		"-false":   func() (test, error) { return func(*tree.File) bool { return false }, nil },
		"-prune":   p.prunes,
		"-quit":    func() (test, error) { return func(*tree.File) bool { p.done = true; return false }, nil },
		"-print":   p.printer(func(f *tree.File) string { return f.Path + "\n" }),
		"-print0":  p.printer(func(f *tree.File) string { return f.Path + "\x00" }),
		"-ls":      p.printer(p.long),
		"-printf":  p.text(p.printf),
		"-delete":  p.deletes,
		"-exec":    p.executes(false, false),
		"-execdir": p.executes(true, false),
		"-ok":      p.executes(false, true),
		"-okdir":   p.executes(true, true),
	}
}
