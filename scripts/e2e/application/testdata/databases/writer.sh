# Stores random keys with the command in STORE, and prints each that the database has acknowledged.
while sleep 0.1; do
	key=key-$(cat /proc/sys/kernel/random/uuid)
	sh -c "$STORE" "$key" && echo "acknowledged $key"
done
