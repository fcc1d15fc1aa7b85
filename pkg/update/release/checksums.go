package release

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A release with files also gets these two. The targets key signs the first.
const (
	checksumsFile = "SHA256SUMS"
	signatureFile = "SHA256SUMS.sig"
)

// checksums returns the content of a release's checksumsFile.
func checksums(files []manifest.File) (sums []byte) {
	for _, f := range files {
		if f.Name != checksumsFile && f.Name != signatureFile && isDownload(f) {
			sums = fmt.Appendf(sums, "%s  %s\n", f.SHA256, f.Name)
		}
	}
	return sums
}

// signChecksums gives every release with checksums a signatureFile by the key on the download page.
// It takes them from the manifest, so it signs nothing that was only found in the repository.
func (r *Repository) signChecksums(s *state, keys []signature.Signer) error {
	wanted := s.root.Signed.Roles[metadata.TARGETS].KeyIDs[0]
	current := slices.IndexFunc(keys, func(key signature.Signer) bool {
		id, _ := signerID(key) // a key without one cannot sign the metadata either
		return id == wanted
	})
	for _, release := range s.manifest.All() {
		isSigned := slices.ContainsFunc(release.Files, func(f manifest.File) bool { return f.KeyID == wanted })
		if isSigned || !hasDownloads(*release) || current < 0 {
			continue
		}
		signed, err := keys[current].SignMessage(bytes.NewReader(checksums(release.Files)))
		if err != nil {
			return fmt.Errorf("cannot sign the checksums of %s: %w", release.Image.Version, err)
		}
		f := describeBytes(signatureFile, signed)
		f.KeyID = wanted
		if err := r.write(f.Path(), signed); err != nil {
			return err
		}
		others := slices.DeleteFunc(slices.Clone(release.Files), func(f manifest.File) bool { return f.Name == signatureFile })
		release.Files = append(others, f)
	}
	return nil
}

func describeBytes(name string, data []byte) manifest.File {
	sum := sha256.Sum256(data)
	return manifest.File{Name: name, Size: int64(len(data)), SHA256: hex.EncodeToString(sum[:])}
}
