package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spdx/tools-golang/spdx/v2/common"
	spdx "github.com/spdx/tools-golang/spdx/v2/v2_3"

	"github.com/corebox-os/corebox/scripts/image/debian"
)

// An inventory is an SPDX document under construction.
type inventory struct{ spdx.Document }

// add lists a package as part of another, and returns it.
func (doc *inventory) add(parent common.ElementID, relation, name, version, purl string) *spdx.Package {
	id := common.ElementID(fmt.Sprint("Package-", len(doc.Packages)))
	p := &spdx.Package{PackageSPDXIdentifier: id, PackageName: name, PackageVersion: version, PackageDownloadLocation: "NOASSERTION", IsFilesAnalyzedTagPresent: true}
	if purl != "" {
		p.PackageExternalReferences = []*spdx.PackageExternalReference{{Category: common.CategoryPackageManager, RefType: common.TypePackageManagerPURL, Locator: purl}}
	}
	doc.Packages = append(doc.Packages, p)
	doc.Relationships = append(doc.Relationships, &spdx.Relationship{RefA: common.DocElementID{ElementRefID: parent}, RefB: common.DocElementID{ElementRefID: id}, Relationship: relation})
	return p
}

// sbom writes an SPDX 2.3 document: the Debian packages in the image and in its extensions, and the Go
// modules and C libraries in the binary.
func (b *builder) sbom(w io.Writer, s *base) error {
	binary := b.binary("corebox")
	data, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	hash, err := os.ReadFile(filepath.Join(b.out, "slot/roothash"))
	if err != nil {
		return fmt.Errorf("cannot describe an image that is not built: %w", err)
	}
	created := time.Now()
	if seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64); err == nil {
		created = time.Unix(seconds, 0)
	}
	doc := inventory{spdx.Document{
		SPDXVersion: spdx.Version, DataLicense: spdx.DataLicense, SPDXIdentifier: "DOCUMENT", DocumentName: "corebox-" + b.version,
		DocumentNamespace: "https://github.com/corebox-os/corebox/spdx/" + strings.TrimSpace(string(hash)),
		CreationInfo:      &spdx.CreationInfo{Created: created.UTC().Format(time.RFC3339), Creators: []common.Creator{{CreatorType: "Tool", Creator: "corebox-" + b.version}}},
	}}
	image := doc.add("DOCUMENT", common.TypeRelationshipDescribe, "corebox-image", b.version, "")
	// No purpose: SPDX 2.3 spells it OPERATING-SYSTEM, its JSON schema OPERATING_SYSTEM, and readers refuse one or the other.
	image.PackageSupplier = organization("The corebox project")
	shipped, err := s.shipped(filesList, toolsImageList, firmwareList) // without those that only build the image
	if err != nil {
		return err
	}
	doc.addDebian(image.PackageSPDXIdentifier, shipped)
	extensions, err := b.extensionPackages()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		added := doc.add(image.PackageSPDXIdentifier, common.TypeRelationshipContains, "corebox-extension-"+name, b.version, "")
		added.PackageSupplier = image.PackageSupplier
		doc.addDebian(added.PackageSPDXIdentifier, extensions[name])
	}
	program := doc.add(image.PackageSPDXIdentifier, common.TypeRelationshipContains, "corebox", b.version, purl("golang/github.com/corebox-os/corebox", "v"+b.version))
	program.PackageLicenseDeclared, program.PackageSupplier = "Apache-2.0", image.PackageSupplier
	program.PackageChecksums = []common.Checksum{{Algorithm: common.SHA256, Value: fmt.Sprintf("%x", sha256.Sum256(data))}}
	libraries, err := b.fetchNamed(b.arch, staticPackages())
	if err != nil {
		return err
	}
	if err := doc.addLinked(program.PackageSPDXIdentifier, binary, libraries.packages); err != nil {
		return err
	}
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(doc.Document)
}

// shipped returns the packages that some lists name.
func (s *base) shipped(lists ...string) ([]debian.Package, error) {
	names, err := namesIn(s.arch, nil, lists...)
	return slices.DeleteFunc(slices.Clone(s.packages), func(p debian.Package) bool { return !slices.Contains(names, p.Asked()) }), err
}

func (doc *inventory) addDebian(image common.ElementID, packages []debian.Package) {
	for _, p := range packages {
		added := doc.add(image, common.TypeRelationshipContains, p.Name, p.Version, purl("deb/debian/"+url.QueryEscape(p.Name), p.Version)+"?distro="+debian.Suite)
		added.PackageSupplier = organization("Debian")
		added.PackageChecksums = []common.Checksum{{Algorithm: common.SHA256, Value: p.SHA256}}
	}
}

func (doc *inventory) addLinked(program common.ElementID, binary string, libraries []debian.Package) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	doc.add(program, common.TypeRelationshipStaticLink, "stdlib", info.GoVersion, purl("golang/stdlib", strings.TrimPrefix(info.GoVersion, "go")))
	for _, module := range info.Deps {
		name := module.Path
		if module.Replace != nil && !strings.HasPrefix(module.Replace.Path, ".") {
			module = module.Replace
		} else if module.Replace != nil {
			continue // a directory of this repository
		}
		doc.add(program, common.TypeRelationshipStaticLink, name, module.Version, purl("golang/"+module.Path, module.Version))
	}
	for _, library := range libraries {
		doc.add(program, common.TypeRelationshipStaticLink, library.Name, library.Version, purl("deb/debian/"+library.Name, library.Version)+"?distro="+debian.Suite)
	}
	return nil
}

func organization(name string) *common.Supplier {
	return &common.Supplier{SupplierType: "Organization", Supplier: name}
}

// purl returns a package URL. Its canonical form leaves the colon of an epoch unescaped.
func purl(name, version string) string {
	return "pkg:" + name + "@" + strings.ReplaceAll(url.QueryEscape(version), "%3A", ":")
}
