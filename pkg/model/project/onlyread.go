package project

import (
	"path"
	"slices"
)

// A volume that its services only read may have the only copy of its files, as an archive does. So a reader saves it.

// OnlyReads returns the named volumes of which the service has only read-only mounts. It leaves out the volumes that
// stand for a directory, a device or an export, because those are no more the project's than an absolute path is.
func (s Service) OnlyReads() (names []string) {
	written := s.WrittenData()
	for _, v := range s.Volumes() {
		data := volumePrefix + v.Name
		if len(v.Options) == 0 && slices.Contains(s.Data, data) && !slices.Contains(written, data) {
			names = append(names, data)
		}
	}
	return names
}

// SavesAsRead reports whether the service's backups have the files of a volume that it only reads. No dump stands for those.
func (s Service) SavesAsRead(data string) bool {
	b := s.Start().Tasks().Backup
	return b != nil && slices.Contains(b.Reads, data)
}

// DumpedData returns the Data of which the backups have only what the service's dump command writes.
func (s Service) DumpedData() []string {
	if b := s.Start().Tasks().Backup; b == nil || len(b.Dump) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Data), s.SavesAsRead)
}

// TargetsOf returns where the service mounts some of its Data, for writing or for reading.
func (s Service) TargetsOf(data string) (targets []string) {
	for _, m := range s.VolumeEntries() {
		if target := path.Clean(m.Target); s.DataAt(target) == data {
			targets = append(targets, target)
		}
	}
	return targets
}

// unwrittenVolumes returns the volumes that the service saves with the cluster's backups, although no service writes to them.
func (s Service) unwrittenVolumes(all []Service) []string {
	return slices.DeleteFunc(s.savableReads(), func(data string) bool {
		isAnothers := slices.ContainsFunc(all, func(other Service) bool {
			hasOwnBackup := other.DeclaredTasks.Backup != nil && slices.Contains(other.SavedData(), data)
			comesFirst := other.mayInherit() && slices.Contains(other.savableReads(), data) && other.claimOnData() > s.claimOnData()
			return slices.Contains(other.WrittenData(), data) || hasOwnBackup || comesFirst
		})
		return isAnothers || slices.Contains(Excluded(all), data)
	})
}

// savableReads leaves out an external volume, which belongs to whoever has created it.
func (s Service) savableReads() []string {
	return slices.DeleteFunc(s.OnlyReads(), func(data string) bool {
		return slices.ContainsFunc(s.Volumes(), func(v Resource) bool { return v.External && volumePrefix+v.Name == data })
	})
}
