// Package ps is the applet ps.
package ps

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/system/ps/internal/column"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

// Main lists processes.
func Main(c *cli.Call) error {
	var a arguments
	operands, err := a.options(c).Parse()
	if err != nil {
		return err
	}
	if err := a.bsd(operands); err != nil {
		return err
	}
	columns, err := a.columns()
	if err != nil {
		return cli.Usagef("cannot list processes: %w", err)
	}
	view, err := column.NewView(proc.Root, time.Now())
	if err != nil {
		return err
	}
	all, err := proc.Root.Processes()
	if err != nil {
		return err
	}
	chosen, err := a.choose(all, view)
	if err != nil {
		return err
	}
	if err := sortBy(strings.Join(a.sort, ","), view, chosen); err != nil {
		return cli.Usagef("cannot sort: %w", err)
	}
	if a.forest {
		chosen, view.Indent = proc.Tree(chosen)
	}
	width, _ := screen.Size(os.Stdout)
	if a.wide {
		width = 0
	}
	column.Print(c.Out, view, columns, chosen, !a.noHeader, width)
	if len(chosen) == 0 {
		return cli.Exit(cli.ExitFailure)
	}
	return nil
}

// columns picks the format: the last one asked for with most to show, or -o.
func (a *arguments) columns() ([]column.Column, error) {
	list := "pid,tname,time,ucmd"
	switch {
	case len(a.format) > 0:
		list = strings.Join(a.format, ",")
	case a.long && a.isBSD:
		list = "f,uid,pid,ppid,priority,ni,vsz,rss,wchan,stat,tname,bsdtime,args"
	case a.long:
		list = "f,s,uid,pid,ppid,c,opri,ni,addr:1,sz,wchan,tname,time,ucmd"
	case a.jobs && a.isBSD:
		list = "ppid,pid,pgid,sid,tname,tpgid,stat,uid,bsdtime,args"
	case a.jobs:
		list = "pid,pgid,sid,tname,time,ucmd"
	case a.extra:
		list = "user=UID,pid,ppid,c,sz,rss,psr,stime,tname,time,cmd"
	case a.full:
		list = "user=UID,pid,ppid,c,stime,tname,time,cmd"
	case a.byUser:
		list = "user,pid,%cpu,%mem,vsz,rss,tname,stat,start_time,bsdtime,args"
	case a.isBSD:
		list = "pid,tname,stat,bsdtime,args"
	}
	return column.Parse(list)
}

func sortBy(keys string, view *column.View, processes []*proc.Process) error {
	type key struct {
		column.Column
		descending bool
	}
	var order []key
	for name := range strings.FieldsFuncSeq(keys, func(r rune) bool { return r == ',' }) {
		c, err := column.Find(strings.TrimLeft(name, "+-"))
		if err != nil {
			return err
		}
		order = append(order, key{c, name[0] == '-'})
	}
	slices.SortStableFunc(processes, func(a, b *proc.Process) int {
		for _, k := range order {
			if d := k.Compare(view, a, b); d != 0 && k.descending {
				return -d
			} else if d != 0 {
				return d
			}
		}
		return 0
	})
	return nil
}
