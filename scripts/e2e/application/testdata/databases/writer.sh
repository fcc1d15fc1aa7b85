# Stores random keys with the command in STORE, and prints each that the database has acknowledged.
# While /tmp/churn exists, it also repeats the command in CHURN.
while sleep 0.05; do
	test ! -e /tmp/churn || sh -c "$CHURN"
done &
while sleep 0.1; do
	key=key-$(cat /proc/sys/kernel/random/uuid)
	sh -c "$STORE" "$key" && echo "acknowledged $key"
done
