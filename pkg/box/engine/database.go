package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

const databaseFile = "box.db"

// openDatabase refuses a file that has lost all its records. Without them, every volume would seem unused.
func openDatabase(root string) (db *bbolt.DB, err error) {
	const remedy = "restore it, or move it away with the directory containers, and create the containers and networks again before you prune; images and volumes stay"
	path := filepath.Join(root, databaseFile)
	containers, _ := names(filepath.Join(root, "containers")) // heal reports the error
	hasContainers := slices.ContainsFunc(containers, func(name string) bool { return len(name) == len(NewID()) })
	info, err := os.Stat(path)
	isLost := os.IsNotExist(err) || err == nil && info.Size() == 0
	if isLost && hasContainers {
		return nil, fmt.Errorf("%s is missing or empty, although there are containers; %s", path, remedy)
	}
	defer func() {
		if cause := recover(); cause != nil { // how bbolt reports a bad page
			err = fmt.Errorf("%s is damaged: %v; %s", path, cause, remedy)
		}
	}()
	return recorddb.Open(path, format)
}
