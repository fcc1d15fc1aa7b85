// Package getconf is the applet getconf, with the variables that scripts ask for.
package getconf

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/internal/glibc"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// A variable may be about a path.
type variable func(path string) (string, error)

func variables() map[string]variable {
	fixed := func(value string) variable { return func(string) (string, error) { return value, nil } }
	pageSize := fixed(strconv.Itoa(os.Getpagesize()))
	return map[string]variable{
		"CLK_TCK": fixed("100"), "HOST_NAME_MAX": fixed("64"), "INT_MAX": fixed("2147483647"), "LONG_BIT": fixed(strconv.Itoa(strconv.IntSize)),
		"PAGESIZE": pageSize, "PAGE_SIZE": pageSize, "PATH": fixed("/bin:/usr/bin"), "PATH_MAX": fixed("4096"), "WORD_BIT": fixed("32"),
		"_NPROCESSORS_CONF": cpus("possible"), "_NPROCESSORS_ONLN": cpus("online"),
		"ARG_MAX": func(string) (string, error) {
			var stack unix.Rlimit
			err := unix.Getrlimit(unix.RLIMIT_STACK, &stack)
			return fmt.Sprint(min(max(stack.Cur/4, 128<<10), 6<<20)), err
		},
		"GNU_LIBC_VERSION": func(string) (string, error) {
			version, err := glibc.Version()
			return "glibc " + version, err
		},
		"NAME_MAX": func(path string) (string, error) {
			var stat unix.Statfs_t
			err := unix.Statfs(path, &stat)
			return fmt.Sprint(stat.Namelen), err
		},
		"_PHYS_PAGES": func(string) (string, error) {
			var info unix.Sysinfo_t
			err := unix.Sysinfo(&info)
			return fmt.Sprint(info.Totalram * uint64(info.Unit) / uint64(os.Getpagesize())), err
		},
	}
}

// Main prints a configuration value of the system.
func Main(c *cli.Call) error {
	var all bool
	o := c.Options("NAME [PATH]", "getconf LONG_BIT\ngetconf _NPROCESSORS_ONLN")
	o.Flag(&all, 'a', "", "print all variables")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	known := variables()
	if all {
		for _, name := range slices.Sorted(maps.Keys(known)) {
			value, _ := known[name]("/") // an unknown value is empty
			_, err = fmt.Fprintf(c.Out, "%-35s%s\n", name, value)
		}
		return err
	}
	if len(operands) < 1 || len(operands) > 2 {
		return cli.Usagef("expected a name and at most one path")
	}
	get, ok := known[operands[0]]
	if !ok {
		return cli.Usagef("unknown or unsupported variable %s; 'getconf -a' lists ours", operands[0])
	}
	value, err := get(append(operands, "/")[1])
	if err != nil {
		return cli.Cannot("read", operands[0], err)
	}
	_, err = fmt.Fprintln(c.Out, value)
	return err
}

// cpus counts a list of the kernel's, such as 0-3,8.
func cpus(list string) variable {
	return func(string) (string, error) {
		text, err := os.ReadFile("/sys/devices/system/cpu/" + list)
		count := 0
		for span := range strings.SplitSeq(string(text), ",") {
			var first, last int
			_, _ = fmt.Sscanf(span, "%d-%d", &first, &last) // a single CPU has no last
			count += max(last-first, 0) + 1
		}
		return strconv.Itoa(count), err
	}
}
