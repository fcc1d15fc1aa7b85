package state

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A RedisChange has the files of Redis or Valkey under its present definition, and under the requested one.
type RedisChange struct{ Now, Wanted RedisFiles }

// RedisFiles are the files that the server loads under one definition.
type RedisFiles struct {
	project.RedisStorage
	SnapshotOnNode string    // "" if it is in no place of data
	LogOnNode      string    // how the paths of the append-only files begin, or "" if it has none
	Written        time.Time // when the files that it loads have last changed; zero if they do not exist
}
