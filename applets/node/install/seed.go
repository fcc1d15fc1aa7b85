package install

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A seed is what the new disk's first boot is to find.
type seed struct {
	file, filesDir string
	keyArguments   []string

	config []byte
	keys   []string
}

func (s *seed) declare(o *cli.Options) {
	o.Func(s.setFile, 0, "config", "FILE", "with --disk: apply this config at the first boot")
	o.Value(&s.filesDir, 0, "files-dir", "DIR", "with --config: read Butane's local files from DIR")
	o.Func(func(key string) error { s.keyArguments = append(s.keyArguments, key); return nil },
		0, "ssh-key", "KEY", "with --disk: authorize a public key, or a file of them, for core")
}

func (s *seed) setFile(name string) error {
	if s.file != "" {
		return cli.Usagef("a node takes only one config")
	}
	s.file = name
	return nil
}

func (s *seed) given() bool { return s.file != "" || len(s.keyArguments) > 0 }

// read checks the config and the keys, before the disk is touched.
func (s *seed) read(c *cli.Call, applets cli.Table) error {
	for _, argument := range s.keyArguments {
		keys, err := installer.ReadKeys(argument)
		if err != nil {
			return fmt.Errorf("cannot use --ssh-key: %w", err)
		}
		s.keys = append(s.keys, keys...)
	}
	if s.file == "" {
		return nil
	}
	d, err := provision.ReadDocument(s.file, s.filesDir)
	if err != nil {
		return cli.Cannot("read", s.file, err)
	}
	names := lists.Map(applets, func(a cli.Applet) string { return a.Name })
	s.config, err = d.Bundle(names, c.Err)
	return err
}

// warn says what the new node would lack.
func (s *seed) warn(source *installer.Source, say func(string)) {
	if !s.given() {
		say("no --config or --ssh-key: nobody can log in to the new node unless it gets a config from another source")
	}
	if s.file == "" {
		return
	}
	offered, err := source.OfferedExtensions()
	if err != nil {
		say("warning: " + err.Error())
	}
	d := provision.Document{Name: s.file, Text: s.config}
	for _, warning := range d.Shortcomings(len(s.keys) > 0, offered) {
		say("warning: " + warning)
	}
}
