package provision

import (
	"errors"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
)

const (
	withArguments = butane + "kernel_arguments:\n  should_exist: [nosmt, 'console=ttyS1,57600 a=b']\n  should_not_exist: [quiet]\n"
	argumentsFile = kargs.Dir + "/50-config.json"
)

func TestKernelArgumentsAtFirstBoot(t *testing.T) {
	for name, test := range map[string]struct {
		config         string
		staged, reboot bool
		err            error
	}{
		"new":           {config: withArguments, staged: true, reboot: true},
		"kept already":  {config: withArguments},
		"no bootloader": {config: withArguments, err: errors.New("no bootloader")},
		"none":          {config: butane, staged: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.StageArguments = func() (bool, error) { return test.staged, test.err }
			n.must(n.boot(test.config))
			rebooted, started := strings.Contains(n.commands.String(), "reboot.target"), n.exists(firstBootFlag)
			if rebooted != test.reboot || started == test.reboot {
				t.Fatalf("rebooted: %v, first-boot units may start: %v\n%s", rebooted, started, &n.commands)
			}
			if test.err != nil && !strings.Contains(n.log.String(), "not in effect: no bootloader") {
				t.Errorf("the log has %s", &n.log)
			}
			// Even if the bootloader ignores the new arguments, the node does not reboot for ever.
			n.commands.Reset()
			n.must(n.boot(test.config))
			if strings.Contains(n.commands.String(), "reboot.target") || !n.exists(firstBootFlag) {
				t.Errorf("the second boot ran %s", &n.commands)
			}
		})
	}
}

func TestKernelArgumentsLater(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(butane))
	for _, test := range []struct{ config, file string }{
		{withArguments, `<{"add":["nosmt","console=ttyS1,57600","a=b"],"remove":["quiet"]}`},
		{`{"ignition": {"version": "3.3.0"}, "kernelArguments": {"shouldNotExist": ["quiet"]}}`, `<{"remove":["quiet"]}`},
		{butane, "<>"},
	} {
		n.commands.Reset()
		n.must(n.apply(test.config, 0))
		n.expect(argumentsFile, test.file)
		if got := n.commands.String(); !strings.Contains(got, "nodectl kernel-arguments") || strings.Contains(got, "reboot") {
			t.Errorf("applying %s ran %s", test.config, got)
		}
	}
	defer n.unchanged()()
	for arguments, want := range map[string]string{
		"should_exist: [a, 'b corebox.dev']":                "f:3:38: kernel_arguments.should_exist.1: cannot change corebox.dev",
		"should_not_exist: [roothash]":                      "verified root",
		"should_exist: [" + strings.Repeat("x", 2000) + "]": "the limit is 1024",
	} {
		n.log.Reset()
		if err := n.apply(butane+"kernel_arguments: {"+arguments+"}", 0); !errors.Is(err, ErrRefused) || !strings.Contains(n.log.String(), want) {
			t.Errorf("%.40s: %v\n%s", arguments, err, &n.log)
		}
	}
}
