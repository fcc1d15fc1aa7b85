package bootdisk

import "testing"

func TestEncryptedNodeRefusesReleasesThatCannotUnlock(t *testing.T) {
	for version, opens := range map[string]bool{"0.1.0": false, "0.2.0": false, "0.2.11": false, "0.3.0": true, "0.3.0-rc1": true, "0.10.0": true, "2": true} {
		if err := checkOpensState(version, true); (err == nil) != opens {
			t.Errorf("%s: %v", version, err)
		}
		if err := checkOpensState(version, false); err != nil {
			t.Errorf("%s on a plain node: %v", version, err)
		}
	}
}
