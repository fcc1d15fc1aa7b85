// Package less is the applet less, also called more: it opens the files and the terminal;
// package pager decides what is shown.
package less

import (
	"io"
	"os"
	"os/signal"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/terminal/less/internal/pager"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/base/terminal"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

type options struct {
	pager.Options
	quitIfOne, quitAtEnd, keepScreen, quitOnInterrupt bool
	pattern                                           string
}

// Main is the applet.
func Main(c *cli.Call) error {
	opts := options{}
	opts.fromEnvironment(os.Getenv("LESS"))
	o := c.Options("[+COMMAND] [FILE...]", "journalctl | less -S\nless +F /var/log/messages")
	o.Flag(&opts.Chop, 'S', "chop-long-lines", "truncate long lines instead of wrapping them")
	o.Flag(&opts.Numbers, 'N', "LINE-NUMBERS", "number the lines")
	o.Flag(&opts.Colours, 'R', "RAW-CONTROL-CHARS", "show colours")
	o.Flag(&opts.IgnoreCase, 'i', "ignore-case", "ignore case, unless the pattern has uppercase letters")
	o.Flag(&opts.NeverCase, 'I', "IGNORE-CASE", "search without regard to case")
	o.Flag(&opts.Verbose, 'M', "LONG-PROMPT", "show the position in the file")
	o.Flag(&opts.quitIfOne, 'F', "quit-if-one-screen", "exit if the text fits on one screen")
	o.Flag(&opts.quitAtEnd, 'e', "quit-at-eof", "exit when scrolling past the end")
	o.Flag(&opts.keepScreen, 'X', "no-init", "do not clear the screen on exit")
	o.Flag(&opts.quitOnInterrupt, 'K', "quit-on-intr", "exit on Ctrl-C")
	o.Value(&opts.pattern, 'p', "pattern", "PATTERN", "start at the first matching line")
	names, err := o.Parse()
	if err != nil {
		return err
	}
	commands := ""
	if len(names) > 0 && strings.HasPrefix(names[0], "+") {
		commands, names = names[0][1:], names[1:]
	}
	if !tty.Is(1) {
		return c.EachInput(names, func(_ string, r io.Reader) error {
			_, err := io.Copy(c.Out, r)
			return err
		})
	}
	if len(names) == 0 && tty.Is(0) {
		return cli.Usagef("missing file or piped input; see '%s --help'", c.Name)
	}
	return opts.show(c, names, commands)
}

// fromEnvironment takes the letters of LESS. Systemd's tools set it, with some that mean
// nothing here.
func (opts *options) fromEnvironment(letters string) {
	for letter, value := range map[rune]*bool{
		'S': &opts.Chop, 'N': &opts.Numbers, 'R': &opts.Colours, 'i': &opts.IgnoreCase, 'I': &opts.NeverCase, 'M': &opts.Verbose,
		'F': &opts.quitIfOne, 'e': &opts.quitAtEnd, 'X': &opts.keepScreen, 'K': &opts.quitOnInterrupt,
	} {
		*value = strings.ContainsRune(letters, letter)
	}
}

// show opens everything and runs until the person leaves.
func (opts *options) show(c *cli.Call, names []string, commands string) error {
	keys := os.Stdin
	if !tty.Is(0) {
		var err error
		if keys, err = os.Open("/dev/tty"); err != nil {
			return cli.Cannot("open", "/dev/tty", err)
		}
		defer keys.Close()
	}
	screen, err := terminal.Open(keys, os.Stdout)
	if err != nil {
		return err
	}
	defer screen.Close()
	screen.EndOn(unix.SIGHUP, unix.SIGTERM)
	if len(names) == 0 {
		names = []string{"-"}
	}
	var texts []*pager.Text
	var spool *pager.Spool
	for _, name := range names {
		if name == "-" {
			spool = &pager.Spool{}
			texts = append(texts, pager.NewText("standard input", spool))
			continue
		}
		f, err := open(name)
		if err != nil {
			c.Warn(cli.Cannot("open", name, err))
			continue
		}
		defer f.Close()
		texts = append(texts, pager.NewText(name, f))
	}
	if len(texts) == 0 {
		return cli.Exit(cli.ExitFailure)
	}
	p := pager.New(texts, opts.Options)
	p.Resize(screen.Size())
	if spool != nil {
		more, ended := make(chan struct{}, 1), make(chan struct{})
		go func() {
			spool.Fill(os.Stdin, func() {
				tasks.Wake(more)
				screen.Wake()
			})
			close(ended)
		}()
		if opts.quitIfOne {
			firstScreen(p, more, ended)
		}
	}
	if opts.quitIfOne && p.FitsScreen() {
		return printAll(c, texts[0])
	}
	return opts.converse(screen, p, commands)
}

// firstScreen waits until there is more than a screen of text, or all of it.
func firstScreen(p *pager.Pager, more, ended <-chan struct{}) {
	for p.FitsScreen() {
		select {
		case <-more:
		case <-ended:
			return
		}
	}
}

func open(name string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.IsDir() {
		f.Close()
		return nil, cli.Usagef("it is a directory")
	}
	return f, nil
}

func printAll(c *cli.Call, text *pager.Text) error {
	for i := 0; ; i++ {
		line, ok := text.Line(i)
		if !ok {
			return nil
		}
		c.Out.WriteString(line + "\n")
	}
}

func (opts *options) converse(screen *terminal.Terminal, p *pager.Pager, commands string) error {
	if err := screen.Raw(); err != nil {
		return err
	}
	signal.Ignore(os.Interrupt) // Ctrl-C may be meant for what writes into the pipe
	if !opts.keepScreen {
		screen.Full()
		defer screen.Leave()
	} else {
		defer func() { screen.Write("\r\x1b[K") }()
	}
	if opts.pattern != "" {
		p.Find(opts.pattern, false)
	}
	for _, r := range commands {
		p.Press(terminal.Key{Name: terminal.Rune, Rune: r})
	}
	if strings.HasPrefix(commands, "/") || strings.HasPrefix(commands, "?") {
		p.Press(terminal.Key{Name: terminal.Rune, Rune: terminal.Enter})
	}
	for {
		if !screen.Waiting() { // keys that wait would change the screen again
			screen.Show(p.View())
		}
		limit := -1
		if p.Following {
			limit = 500 // a file says nothing when it grows
		}
		key := screen.KeyWithin(limit)
		switch {
		case key.Name == terminal.None:
			p.Grown()
			continue
		case key.Name == terminal.Resized:
			p.Resize(screen.Size())
			p.Grown()
			continue
		case key.Name == terminal.Closed,
			opts.quitOnInterrupt && key.Is(terminal.Ctrl('c')) && !p.Following,
			opts.quitAtEnd && (key.Is(' ') || key.Is('f')) && p.AtEnd():
			return nil
		}
		switch p.Press(key) {
		case pager.Quit:
			return nil
		case pager.Redraw:
			screen.Redraw()
		}
	}
}
