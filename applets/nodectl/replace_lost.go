package nodectl

import "errors"

// replaceLost is the command with --lost. Nothing has connected to the cluster yet.
func (v *replaceVerb) replaceLost(serverInstall) error {
	return errors.New("--lost is not available; see docs/recovery.md")
}
