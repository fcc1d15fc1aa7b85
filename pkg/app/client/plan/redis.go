package plan

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// CheckRedisLoads refuses a restore after which Redis or Valkey would not load the file that has the snapshot's keys.
// It takes the definition that has written the snapshot, and the one that is to run on it.
func CheckRedisLoads(saved, wanted project.Service) error {
	then, now := saved.RedisStorage(), wanted.RedisStorage()
	if then == nil || now == nil || then.IsCache() || loadedBy(*then) == loadedBy(*now) {
		return nil
	}
	const format = "cannot restore service %s, so nothing has changed: the snapshot has its keys in %s, and it would look for them in %s; " +
		"restore it with the appendonly, dir and file names that it had then, and change those afterwards"
	return fmt.Errorf(format, wanted.Name, loadedBy(*then), loadedBy(*now))
}

func loadedBy(r project.RedisStorage) string {
	if r.AppendOnly {
		return r.Logs()
	}
	return r.Snapshot
}
