package release

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// The names by which Schedule.AllowDropping permits a loss.
const (
	dropSignature  = "signature"
	dropSigner     = "signer"
	dropArgument   = "kernel-argument"
	dropExtra      = "extra"
	dropExtension  = "extension"
	dropRepository = "repository"
)

func droppable() []string {
	return []string{dropSignature, dropSigner, dropArgument, dropExtra, dropExtension, dropRepository}
}

// traits are what the nodes of a channel rely on from one release to the next. They are read from
// the image itself, so that they are also known of releases that an earlier updatectl published.
type traits struct {
	signer       *x509.Certificate // nil unless the kernel image is signed
	loaderSigned bool
	policyKey    []byte // with which a TPM unlocks STATE
	arguments    []string
	extra        []string // the owner's files
	extensions   []string
	repository   string // the built-in update settings
	hasRoot      bool   // a trusted TUF root is built in
	age          age
}

func readTraits(slotDir string) (t traits, err error) {
	kernel, err := os.ReadFile(filepath.Join(slotDir, "corebox.efi"))
	if err != nil {
		return t, err
	}
	line, err := uki.Read(bytes.NewReader(kernel), ".cmdline")
	if err != nil {
		return t, err
	}
	open, _, _ := strings.Cut(string(line), kargs.SignedEnd)
	t.arguments = slices.DeleteFunc(strings.Fields(open), func(word string) bool {
		return strings.HasPrefix(word, "roothash=") || word == "corebox.dev"
	})
	t.signer = signerOf(kernel)
	t.policyKey, _ = uki.Read(bytes.NewReader(kernel), ".pcrpkey") // only signing adds it
	loader, _ := os.ReadFile(filepath.Join(slotDir, "loader.efi")) // not every slot has one
	t.loaderSigned = signerOf(loader) != nil

	image, err := os.Open(filepath.Join(slotDir, "root.erofs"))
	if err != nil {
		return t, err
	}
	defer func() { _ = image.Close() }()
	root, err := erofs.Open(image)
	if err == nil { // any other root has none of these
		t.readRoot(root)
	}
	return t, nil
}

func signerOf(program []byte) *x509.Certificate {
	return secureboot.SignerCertificate(io.NewSectionReader(bytes.NewReader(program), 0, int64(len(program))))
}

// readRoot takes a file that cannot be read for one that is absent.
func (t *traits) readRoot(root fs.FS) {
	extra, _ := fs.ReadFile(root, "usr/share/corebox/extra")
	for name := range strings.Lines(string(extra)) {
		t.extra = append(t.extra, withoutKernelVersion(strings.TrimSuffix(name, "\n")))
	}
	catalog, _ := extension.ReadCatalog(root)
	t.extensions = catalog.Names()
	settings, _ := fs.ReadFile(root, "usr/lib/corebox/update.conf")
	for line := range strings.Lines(string(settings)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "REPOSITORY="); ok {
			t.repository = value
		}
	}
	_, err := fs.Stat(root, "usr/lib/corebox/update-root.json")
	t.hasRoot = err == nil
	t.age = ageOf(root)
}

func withoutKernelVersion(name string) string {
	const modules = "usr/lib/modules/"
	rest, isModule := strings.CutPrefix(name, modules)
	if !isModule {
		return name
	}
	_, file, _ := strings.Cut(rest, "/")
	return modules + "*/" + file
}

// A loss is a trait that the previous release has and the next one lacks.
type loss struct{ name, effect string }

// rotatedFrom reports whether t has the db key that a rotation made after that of old. A rotation
// keeps the policy key, and nodes check a release against their firmware before they install it.
func (t traits) rotatedFrom(old traits) bool {
	if t.signer == nil || old.signer == nil || t.signer.Equal(old.signer) {
		return false
	}
	return bytes.Equal(t.policyKey, old.policyKey) && !t.signer.NotBefore.Before(old.signer.NotBefore)
}

// losses compares t with the release before it.
func (t traits) losses(old traits) (found []loss) {
	lose := func(name, effect string) { found = append(found, loss{name, effect}) }
	arguments := missing(old.arguments, t.arguments)
	switch {
	case old.signer == nil:
	case t.signer == nil:
		lose(dropSignature, "it is unsigned, so no node with Secure Boot can install it; publish it with 'updatectl secure-boot sign'")
		arguments = nil // those that signing added go with the signature
	case old.loaderSigned && !t.loaderSigned:
		lose(dropSignature, "its bootloader is unsigned, so no node with Secure Boot can install that")
	case !bytes.Equal(t.policyKey, old.policyKey):
		lose(dropSigner, "it is signed with other keys, which neither the nodes' firmware nor their TPMs trust")
	case !t.signer.Equal(old.signer) && !t.rotatedFrom(old):
		lose(dropSigner, fmt.Sprintf("it is signed by %q, which a rotation has replaced with %q", t.signer.Subject.CommonName, old.signer.Subject.CommonName))
	}
	if len(arguments) > 0 {
		lose(dropArgument, "it lacks the kernel arguments "+some(arguments))
	}
	if files := missing(old.extra, t.extra); len(files) > 0 {
		lose(dropExtra, "it lacks these files of EXTRA=: "+some(files))
	}
	if names := missing(old.extensions, t.extensions); len(names) > 0 {
		lose(dropExtension, "it lacks these extensions, so nodes that use them do not install it: "+some(names))
	}
	lostRoot := old.hasRoot && !t.hasRoot
	lostURL := len(missing(mirrors(old.repository), mirrors(t.repository))) > 0
	if lostRoot || lostURL {
		lose(dropRepository, "it lacks the UPDATE_URL or UPDATE_ROOT that was built in, so it may be the last update of its nodes")
	}
	return found
}

func mirrors(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func missing(old, now []string) []string {
	return slices.DeleteFunc(slices.Clone(old), func(item string) bool { return slices.Contains(now, item) })
}

func some(items []string) string { return series.Brief(items, 5, " ") }
