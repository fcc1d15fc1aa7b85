package build

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
)

// The cache is a folder with a file for each instruction that was run: its name is made of
// the image before and all that the result depends on, and it holds the ID of the image
// behind. An image that was removed meanwhile is made again.

func cacheKey(parts ...string) string {
	hash := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(hash, "%d %s", len(part), part)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// cached takes the image that an instruction has made before, if it is there.
func (s *stage) cached(key string) bool {
	if s.NoCache || s.fresh {
		return false
	}
	id, err := os.ReadFile(filepath.Join(s.Dir, "cache", key))
	if err != nil {
		s.fresh = true
		return false
	}
	found, err := s.Engine.Images.Hold(s.ctx, string(id))
	if err != nil {
		s.fresh = true
		return false
	}
	s.image, s.config = found, found.Config.DeepCopy()
	fmt.Fprintf(s.out, " ---> Using cache\n ---> %s\n", found.ID.Hex[:12])
	return true
}

// remember notes what an instruction has made.
func (s *stage) remember(key string) error {
	if key == "" {
		return nil
	}
	dir := filepath.Join(s.Dir, "cache")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, key), []byte(s.image.ID.String()), 0o600)
}
