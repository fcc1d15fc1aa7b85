package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func readerOf(name string, tasks Tasks, volume Resource) Service {
	s := Service{Name: name, Data: []string{volumePrefix + volume.Name}, DeclaredTasks: tasks}.WithVolume("key", volume)
	return s.WithVolumeEntries([]VolumeEntry{{Type: "volume", Source: "key", Target: "/photos", ReadOnly: true}})
}

func TestAVolumeThatIsOnlyReadIsSavedByAReader(t *testing.T) {
	photos, setting := Resource{Name: "photos"}, &ClusterBackup{Backup: Backup{Schedule: "daily", Repository: "/nas"}}
	web := readerOf("web", Tasks{}, photos)
	with := func(o BackupOptions) Service { return readerOf("other", Tasks{BackupOptions: &o}, photos) }
	for title, c := range map[string]struct {
		services []Service
		savers   []string
	}{
		"alone":                     {[]Service{web}, []string{"web"}},
		"beside its writer":         {[]Service{web, writerOf("upload", Tasks{}, "photos")}, []string{"upload"}},
		"its writer has opted out":  {[]Service{web, writerOf("upload", Tasks{BackupOptions: &BackupOptions{IsOff: true}}, "photos")}, nil},
		"beside a job":              {[]Service{readerOf("job", Tasks{Job: &Job{Schedule: "daily"}}, photos), web}, []string{"web"}},
		"in a repository of theirs": {[]Service{readerOf("own", Tasks{Backup: &Backup{Repository: "/own"}}, photos), web}, []string{"own"}},
		"with a dump":               {[]Service{with(BackupOptions{Dump: []string{"dump"}})}, []string{"other"}},
		"excluded":                  {[]Service{with(BackupOptions{Exclude: []string{"/photos"}}), web}, nil},
		"off":                       {[]Service{with(BackupOptions{IsOff: true})}, nil},
		"external":                  {[]Service{readerOf("web", Tasks{}, Resource{Name: "photos", External: true})}, nil},
		"a directory of the node":   {[]Service{readerOf("web", Tasks{}, Resource{Name: "photos", Options: map[string]string{"o": "bind", "device": "/mnt"}})}, nil},
	} {
		require.Equal(t, c.savers, saversOf(Inherit("shop", c.services, setting), "the volume photos"), title)
	}
}
