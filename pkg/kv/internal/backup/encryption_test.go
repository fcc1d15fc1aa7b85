package backup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoUnencryptedBackupsBeginInABucket(t *testing.T) {
	withSite(t, func(s *site) {
		s.config.IsRemote = true
		s.start()
		s.ship(1)
		s.reports(0, "--backup-recipients")
		require.Empty(s.t, s.bucket.data)

		s.stop()
		s.encrypt()
		s.start()
		s.reports(2, "")
		require.False(s.t, s.shipper.Status().IsExposed)
	})
}

func TestUnencryptedBackupsInABucketGoOnUntilTheyAreEncrypted(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.ship(1)
		s.stop()

		s.config.IsRemote = true
		s.start()
		s.ship(1)
		s.reports(3, "")
		require.True(s.t, s.shipper.Status().IsExposed)

		s.stop()
		s.apply(1)
		s.encrypt()
		s.start()
		s.reports(4, "")

		s.stop()
		objects := len(s.bucket.data)
		s.config.Recipients = nil // as on a member that was forgotten
		s.start()
		s.ship(1)
		s.reports(0, "--backup-recipients")
		require.Len(s.t, s.bucket.data, objects)
	})
}
