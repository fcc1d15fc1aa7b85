// Initorder changes the order in which corebox initialises its packages, after it was linked:
// those that the small tools need come first, and so the others come later or, when one of the
// first does all the work, never. Go itself goes by the names of the packages. It also fills
// the runtime's table of method tables, which each start would otherwise do, if that runtime is a tested one.
//
//	initorder PROGRAM
//
// The program needs its symbols; strip takes them away afterwards.
// See docs/adr/0001-tables.md.
package main

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// first are the packages that do something when they are initialised, and end the process.
var first = []string{
	"github.com/corebox-os/corebox/applets/tables/early",
	"github.com/corebox-os/corebox/pkg/box/runtime", // the first process of a container
	"github.com/corebox-os/corebox/applets/tables/oci",
	"github.com/corebox-os/corebox/applets/tables/next",
	"github.com/corebox-os/corebox/applets/tables/shell",
	"github.com/corebox-os/corebox/applets/tables/system",
	"github.com/corebox-os/corebox/applets/tables/web",
	"github.com/corebox-os/corebox/applets/tables/light",
	"github.com/corebox-os/corebox/applets/tables/archives",
	"github.com/corebox-os/corebox/applets/tables/query",
	"github.com/corebox-os/corebox/applets/tables/store",
	"github.com/corebox-os/corebox/applets/tables/base",
	"github.com/corebox-os/corebox/applets/tables/clients",
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "initorder: name one program")
		os.Exit(2)
	}
	if err := change(os.Args[1]); err != nil {
		fmt.Fprintf(os.Stderr, "initorder: cannot change %s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

func change(program string) error {
	if err := reorder(program); err != nil {
		return err
	}
	source, err := goSource()
	if err != nil {
		return err
	}
	return fillIfTested(program, source, os.Stderr)
}

func reorder(program string) error {
	imports, err := readImports()
	if err != nil {
		return err
	}
	tasks, at, err := readTasks(program)
	if err != nil {
		return err
	}
	tasks, err = order(tasks, first, imports)
	if err != nil {
		return err
	}
	var table []byte
	for _, t := range tasks {
		table = binary.LittleEndian.AppendUint64(table, t.address)
	}
	file, err := os.OpenFile(program, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(table, at)
	return errors.Join(err, file.Close())
}

// A task initialises a package.
type task struct {
	name    string // import path
	address uint64
}

// order returns the tasks with all that each of the first packages needs, and it, at the
// beginning. It keeps the order otherwise, so what a package imports still comes before it.
func order(tasks []task, first []string, imports map[string][]string) ([]task, error) {
	ordered, done := make([]task, 0, len(tasks)), map[string]bool{}
	for _, name := range first {
		needed := map[string]bool{}
		if err := need(name, imports, needed); err != nil {
			return nil, err
		}
		for _, t := range tasks {
			if needed[t.name] && !done[t.name] {
				ordered, done[t.name] = append(ordered, t), true
			}
		}
	}
	for _, t := range tasks {
		if !done[t.name] {
			ordered = append(ordered, t)
		}
	}
	return ordered, nil
}

// need adds a package and all that it imports, one over the other.
func need(name string, imports map[string][]string, needed map[string]bool) error {
	if needed[name] || name == "C" {
		return nil
	}
	if imports[name] == nil { // what it needs would come too late
		return fmt.Errorf("unknown package %s", name)
	}
	needed[name] = true
	for _, other := range imports[name] {
		if err := need(other, imports, needed); err != nil {
			return err
		}
	}
	return nil
}

// readImports returns what each package of this module's program imports.
func readImports() (map[string][]string, error) {
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Imports", "github.com/corebox-os/corebox")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	imports := map[string][]string{}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := list.Decode(&p); err != nil {
			return nil, err
		}
		imports[p.ImportPath] = append([]string{}, p.Imports...)
	}
	return imports, nil
}

// readTasks returns the tasks in their order, and where in the file the table of their
// addresses begins: the linker's go:main.inittasks (cmd/link/internal/ld/inittask.go).
func readTasks(program string) (tasks []task, at int64, err error) {
	file, err := elf.Open(program)
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()
	symbols, err := file.Symbols()
	if err != nil {
		return nil, 0, fmt.Errorf("%w; link it with its symbols", err)
	}
	var table elf.Symbol
	names := map[uint64]string{}
	for _, s := range symbols {
		if name, ok := strings.CutSuffix(s.Name, "..inittask"); ok {
			names[s.Value] = strings.ReplaceAll(name, "%2e", ".")
		} else if s.Name == "go:main.inittasks" {
			table = s
		}
	}
	if table.Size == 0 || table.Size%8 != 0 || int(table.Section) >= len(file.Sections) {
		return nil, 0, errors.New("this version of Go stores the init order elsewhere")
	}
	section := file.Sections[table.Section]
	data := make([]byte, table.Size)
	if _, err := section.ReadAt(data, int64(table.Value-section.Addr)); err != nil {
		return nil, 0, err
	}
	for ; len(data) > 0; data = data[8:] {
		address := binary.LittleEndian.Uint64(data)
		if names[address] == "" {
			return nil, 0, fmt.Errorf("unnamed init task at %#x", address)
		}
		tasks = append(tasks, task{names[address], address})
	}
	return tasks, int64(section.Offset + table.Value - section.Addr), nil
}
