package finding

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzStoredTextLosesNothing(f *testing.F) {
	f.Add("it is 100% full; see 'sudo du -xh /var', or run 'appctl logs -p shop  web' and 'nodectl nodes'.")
	f.Add("'appctl deploy' takes that; '' is empty")
	f.Add("'sudo  x' 'appctl logs -p  web'")
	f.Fuzz(func(t *testing.T, text string) {
		want := strings.TrimPrefix(text, "; ")
		require.Equal(t, want, strings.TrimPrefix(Finding{}.WithStoredText(text).Error(), "; "))
		for _, found := range FromStoredWarnings(map[string]string{text: text}, "shop") {
			next, _ := found.Next()
			require.NotEmpty(t, next.Program)
		}
	})
}
