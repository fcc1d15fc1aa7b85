package column

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
)

var rewrite = flag.Bool("rewrite", false, "write what is printed into testdata")

// TestPrint shows the processes of a fixed machine in the formats that ps has names for.
func TestPrint(t *testing.T) {
	const dir proc.Dir = "../../../../../pkg/base/proc/testdata/proc"
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	view, err := NewView(dir, now)
	if err != nil {
		t.Fatal(err)
	}
	processes, err := dir.Processes()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, list := range []string{
		"user,pid,%cpu,%mem,vsz,rss,tname,stat,start_time,bsdtime,args",
		"user=UID,pid,ppid,c,stime,tname,time,cmd",
		"f,s,uid,pid,ppid,c,opri,ni,addr:1,sz,wchan,tname,time,ucmd",
		"pid,etime,etimes,lstart,start,bsdstart,cputimes",
		"pid,pgid,sid,tpgid,ruser,group,rgroup,ruid,gid,rgid,nlwp,psr,cls,rtprio,pri,priority",
		"pid,unit:14,cgroup",
		"pid=,comm=",
		"comm:4,pid=NUMBER",
	} {
		columns, err := Parse(list)
		if err != nil {
			t.Fatal(err)
		}
		out.WriteString("ps -eo " + list + "\n")
		Print(&out, view, columns, processes, true, 100)
		out.WriteString("\n")
	}
	const golden = "testdata/print.txt"
	if *rewrite {
		if err := os.WriteFile(golden, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if out.String() != string(want) {
		t.Errorf("got\n%s", out.String())
	}
}

func TestParseRefuses(t *testing.T) {
	for _, list := range []string{"nosuch", "pid,nosuch", "pid:x", "pid:0"} {
		if _, err := Parse(list); err == nil {
			t.Errorf("Parse(%s) has no error", list)
		}
	}
}
