package ip

import (
	"os"
	"os/exec"
	"syscall"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) netns(w *words) error {
	return t.run(w, "netns", []command{
		{"list", (*tool).netnsList}, {"show", (*tool).netnsList},
		{"add", netnsChange("add", netx.AddNamespace)}, {"delete", netnsChange("delete", netx.DeleteNamespace)}, {"exec", (*tool).netnsExec},
	})
}

func (t *tool) netnsList(*words) error {
	names, err := netx.Namespaces()
	if err != nil {
		return cli.Cannot("read", netx.NamespaceDir, err)
	}
	for _, name := range names {
		r := &record{}
		r.say("name", name, "%s")
		if id := namespaceID(name); id >= 0 {
			r.say("id", id, " (id: %d)")
		}
		t.records = append(t.records, r)
	}
	return nil
}

func netnsChange(verb string, change func(name string) error) func(*tool, *words) error {
	return func(_ *tool, w *words) error {
		name, err := w.value(verb)
		if err != nil {
			return err
		}
		if err := change(name); err != nil {
			return cli.Cannot(verb+" namespace", name, err)
		}
		return nil
	}
}

func (t *tool) netnsExec(w *words) error {
	name, err := w.value("exec")
	if err != nil {
		return err
	}
	if _, err := w.value(name); err != nil {
		return cli.Usagef("missing program to run in namespace %s", name)
	}
	if err := netx.EnterNamespace(name); err != nil {
		return cli.Cannot("enter namespace", name, err)
	}
	return replaceProcess(t.call.Args[len(t.call.Args)-len(w.rest)-1:])
}

// replaceProcess ends ip and runs a program in its place.
func replaceProcess(argv []string) error {
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return cli.ExitWith(cli.ExitNotFound, cli.Cannot("find", argv[0], exec.ErrNotFound))
	}
	return cli.ExitWith(cli.ExitCannotExecute, cli.Cannot("run", path, syscall.Exec(path, argv, os.Environ())))
}

// namespaceID returns the number by which this namespace knows a named one, or -1.
func namespaceID(name string) int {
	file, err := netx.OpenNamespace(name)
	if err != nil {
		return -1
	}
	defer file.Close()
	id, err := netlink.GetNetNsIdByFd(int(file.Fd()))
	if err != nil {
		return -1
	}
	return id
}

func namespaceWithID(id int) string {
	names, _ := netx.Namespaces()
	return lists.First(names, func(name string) bool { return id >= 0 && namespaceID(name) == id })
}

// namespaceFD leaves the file open: the request that names it is the last thing ip does.
func namespaceFD(name string) (netlink.NsFd, error) {
	file, err := netx.OpenNamespace(name)
	if err != nil {
		return 0, cli.Cannot("open namespace", name, err)
	}
	fd, err := syscall.Dup(int(file.Fd()))
	return netlink.NsFd(fd), err
}
