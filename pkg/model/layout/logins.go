package layout

// RevokedKeys + the hexadecimal SHA-256 digest of an SSH key is a revocation.Record. Everybody reads it; only operators write it.
const RevokedKeys = Root + "revoked-ssh-keys/"
