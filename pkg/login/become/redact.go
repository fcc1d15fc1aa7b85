package become

import "strings"

const (
	tokenPrefix   = "cbx1." // of a join token, which is as good as a root password of the cluster
	tokenAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
)

// redact returns a command for the log, without join tokens.
func redact(command []string) []string {
	shown := make([]string, len(command))
	for i, arg := range command {
		parts := strings.Split(arg, tokenPrefix)
		for j := 1; j < len(parts); j++ {
			parts[j] = strings.TrimLeft(parts[j], tokenAlphabet)
		}
		shown[i] = strings.Join(parts, tokenPrefix+"REDACTED")
	}
	return shown
}
