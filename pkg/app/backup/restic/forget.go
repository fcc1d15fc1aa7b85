package restic

import "slices"

// forgetAtOnce keeps the arguments of restic within the kernel's limit, and a refusal quick.
const forgetAtOnce = 500

// Forget deletes snapshots with a function that runs restic, and frees no space. Prune only AFTER it has succeeded:
// `restic forget --prune` also deletes the data of a snapshot that the destination has refused to delete.
func Forget(ids []string, run func(args ...string) error) error {
	for some := range slices.Chunk(ids, forgetAtOnce) {
		if err := run(append([]string{"forget"}, some...)...); err != nil {
			return err
		}
	}
	return nil
}
