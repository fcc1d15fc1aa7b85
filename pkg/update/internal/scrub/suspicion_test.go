package scrub

import (
	"path/filepath"
	"testing"
)

func TestSuspicion(t *testing.T) {
	s := Suspicion(filepath.Join(t.TempDir(), "crashes"))
	for crashes := range threshold + 1 {
		if s.Due() != (crashes == threshold) {
			t.Errorf("after %d crashes Due is %v", crashes, s.Due())
		}
		s.Boot()
	}
	s.Clear()
	_, err := s.Run(func() (int64, error) {
		if !s.Due() {
			t.Error("a panic during a scrub would go unnoticed")
		}
		return 0, nil
	})
	if err != nil || s.Due() {
		t.Errorf("after a good scrub: Due is %v, %v", s.Due(), err)
	}
}
