// Package config reads Butane, Ignition and cloud-config into one representation:
// Ignition's types, with the source position of every field. Ignition's own code validates
// and merges them. The package does no I/O of its own; package plan decides what a config
// means for a node.
package config

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"

	"github.com/coreos/ignition/v2/config/merge"
	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// Limits on a config with everything that it refers to. Package document has more.
const (
	MaxMergeDepth = 8
	MaxDocuments  = 64
	MaxContent    = 256 << 20
)

// Options connect Load to the outside. The zero value is for an offline check.
type Options struct {
	// Files is where Butane's local: paths are read.
	Files fs.FS
	// Fetch downloads an http or https URL. If nil, remote content is left out.
	Fetch func(Request) ([]byte, error)
	// Address resolves cloud-config's $private_ipv4 and $public_ipv4. If nil, an address
	// from the documentation range stands in.
	Address func(public bool) (string, error)
	// Cards lists the node's network cards. If nil, any card that a config names may exist.
	Cards func() network.Cards
	// OnlyConfigs limits Fetch to merged configs and keys: the content of files is left out.
	OnlyConfigs bool
}

// A Config is a document with all that it merges.
type Config struct {
	types.Config
	// Contents and Appended hold the verified, uncompressed data of each file, by path.
	Contents, Appended map[string][]byte
	// VolumeKeys holds the key files of storage.luks, by the name of the volume.
	VolumeKeys map[string][]byte
	// Encryption is set if STATE is to be encrypted.
	Encryption *Encryption
	// Mirror is set if the boot disk is to be mirrored.
	Mirror *Mirror
	// Partial is set if a remote config was not fetched, so that names may be undefined.
	Partial bool
	// OwnsParents lists the files whose owner also gets the directories that are made for them.
	OwnsParents []string
	// DefaultUser is the user whom a cloud-config gives the platform's keys, or "".
	DefaultUser string
	// PreserveHostname says that a later change at the platform does not rename the node.
	PreserveHostname bool
	// Addresses are for /etc/environment. There are none if the config does not ask for them.
	Addresses []AddressVariable

	positions map[string]document.Position
}

// At returns where the field at a dotted Ignition path was written, or its nearest parent.
func (c *Config) At(format string, args ...any) document.Position {
	for path := fmt.Sprintf(format, args...); ; path = path[:max(0, strings.LastIndexByte(path, '.'))] {
		if at, ok := c.positions[path]; ok || path == "" {
			return at
		}
	}
}

type node = document.Node

type loader struct {
	*document.Report
	Options
	documents int
	content   int // bytes so far
	usedLocal bool
	partial   bool
	transport Transport

	parts, scripts, plainPasswords int // of user data, so far
	ownsParents                    []string
	defaultUser                    string
	preserveHostname               bool
	hasCloudConfig                 bool
}

// Load reads a document and adds its problems to report. It returns as much as it
// understood even then, so that later stages can report their problems in the same run.
func Load(name string, text []byte, options Options, report *document.Report) *Config {
	l := &loader{Report: report, Options: options}
	c := l.load(name, text, 0)
	if l.documents > 1 {
		l.validate(c) // two valid configs can merge into an invalid one
	}
	l.mirrorBootDisk(c)
	l.useStateForVar(c)
	l.useStateForRoot(c)
	c.Partial, c.OwnsParents, c.DefaultUser = l.partial, l.ownsParents, l.defaultUser
	c.PreserveHostname = l.preserveHostname
	if l.OnlyConfigs {
		l.Fetch = nil
	}
	c.Contents, c.Appended = map[string][]byte{}, map[string][]byte{}
	for i, f := range c.Storage.Files {
		c.Contents[f.Path], _ = l.resource(c, f.Contents, fmt.Sprintf("storage.files.%d.contents", i))
		for j, part := range f.Append {
			data, _ := l.resource(c, part, fmt.Sprintf("storage.files.%d.append.%d", i, j))
			c.Appended[f.Path] = append(c.Appended[f.Path], data...)
		}
	}
	c.VolumeKeys = l.volumeKeys(c)
	l.encryptState(c)
	l.completeNetwork(c)
	c.Addresses = l.addressVariables(c)
	return c
}

// Bundle returns a document that stands alone: text itself or, if that refers to local
// files, its translation to Ignition with the files inside.
func Bundle(name string, text []byte, files fs.FS) ([]byte, error) {
	l := &loader{Report: new(document.Report), Options: Options{Files: files}}
	c := l.parse(name, text)
	if l.Failed() {
		return nil, fmt.Errorf("cannot read the config:\n%s", l.Report)
	}
	if !l.usedLocal {
		return text, nil
	}
	text, err := json.MarshalIndent(c.Config, "", "  ")
	if len(text) >= document.MaxSize {
		return nil, fmt.Errorf("cannot bundle %s: with its local files it exceeds %d MiB; serve them over HTTP", name, document.MaxSize>>20)
	}
	return append(text, '\n'), err
}

// load follows ignition.config.replace and .merge, depth first as Ignition does.
func (l *loader) load(name string, text []byte, depth int) *Config {
	l.documents++
	c := l.parse(name, text)
	l.Files = nil // only the top document may read local files
	l.configureTransport(c)
	child := func(r types.Resource, path string) *Config {
		at := c.At("%s", path)
		if depth >= MaxMergeDepth || l.documents >= MaxDocuments {
			l.Errorf(at, "configs may be nested %d deep, and number %d in all", MaxMergeDepth, MaxDocuments)
			return nil
		}
		text, ok := l.resource(c, r, path)
		if !ok {
			l.partial = true
			return nil
		}
		return l.load(name+"["+at.Key+"]", text, depth+1)
	}
	if replace := c.Ignition.Config.Replace; replace.Source != nil {
		if other := child(replace, "ignition.config.replace"); other != nil {
			return other
		}
		return emptyConfig(name)
	}
	result := c
	for i, r := range c.Ignition.Config.Merge {
		if other := child(r, fmt.Sprintf("ignition.config.merge.%d", i)); other != nil {
			result = mergeConfigs(result, other)
		}
	}
	return result
}

func emptyConfig(name string) *Config {
	c := &Config{positions: map[string]document.Position{"": document.Start(name)}}
	c.Ignition.Version = types.MaxVersion.String()
	return c
}

func mergeConfigs(parent, child *Config) *Config {
	merged, transcript := merge.MergeStructTranscribe(parent.Config, child.Config)
	c := emptyConfig(parent.At("").File)
	c.Config = merged.(types.Config)
	for _, m := range transcript.Mappings {
		from := parent
		if m.From.Tag == merge.TAG_CHILD {
			from = child
		}
		c.positions[dotted(m.To)] = from.At("%s", dotted(m.From))
	}
	return c
}

// parse recognises the format of one document, translates it and validates the result.
func (l *loader) parse(name string, text []byte) *Config {
	c := emptyConfig(name)
	start := c.At("")
	plain, err := unwrap(text)
	if err == nil {
		err = standin.CheckContent(plain)
	}
	if err != nil {
		l.Errorf(start, "%v", err)
		return c
	}
	text = document.Normalize(plain)
	if formatOf(text) != formatOther {
		return l.userData(name, plain)
	}
	d := decoder{loader: l, config: c}
	root := document.Parse(name, text, l.Report)
	switch {
	case root == nil:
	case root.Get("variant") != nil:
		d.butane = true
		l.butaneHeader(root)
	case root.Get("ignition").Get("version") != nil:
		l.ignitionHeader(root)
	default:
		l.Errorf(start, "unknown format; Butane has variant and version, Ignition has ignition.version, and cloud-config begins with #cloud-config")
		root = nil
	}
	if root != nil {
		d.decodeConfig(root)
		l.validate(c)
	}
	return c
}
