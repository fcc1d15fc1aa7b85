package boot

import (
	"fmt"
	"os"
	"strings"
)

// Levels of the kernel's log.
const (
	problem = 3 // what a person should see even when the kernel is told to be quiet
	note    = 6
)

// A console is where init talks to people. Its files stay open, because /dev moves away
// before the last step ends.
type console struct {
	kmsg, tty *os.File
	shown     int // consoles show the kernel's messages below this level
}

func openConsole() *console {
	c := new(console)
	c.kmsg, _ = os.OpenFile("/dev/kmsg", os.O_WRONLY, 0) // without them, nobody can be told
	c.tty, _ = os.OpenFile("/dev/console", os.O_WRONLY, 0)
	if text, err := os.ReadFile("/proc/sys/kernel/printk"); err == nil {
		fmt.Sscan(string(text), &c.shown)
	}
	return c
}

// notice puts a text above the login prompt of every console.
func (c *console) notice(name, text string) {
	err := writeFile("/run/issue.d/"+name+".issue", strings.ReplaceAll(text, `\`, `\\`)+"\n\n")
	if err != nil {
		c.say(problem, "cannot write the console message: %v", err)
	}
}

// say writes a line to the kernel's log, and so to all consoles. A problem that those would
// not show goes to /dev/console as well.
func (c *console) say(level int, format string, args ...any) {
	text := "init: " + strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", " ")
	// A record without a newline is shown only when the next one comes.
	_, err := fmt.Fprintf(c.kmsg, "<%d>%s\n", level, text)
	if level == problem && (err != nil || c.shown <= problem) {
		fmt.Fprintf(c.tty, "%s\r\n", text)
	}
}
