# at the top
password: tulip-4471 # beside it
port: 5432
ratio: 1.5
enabled: true
nothing: null
empty: ""
looks: ["yes", "123", "a: b", "é \"<☃>\" \\"]
db:
  # inside
  users:
    # before an item
    - name: ann
      key: |
        line one
        line two
    - bob
  sops: nested
public_unencrypted: {count: 3, large: 1e+21, is: false, text: "true", day: 2027-01-09T10:00:00Z}
---
second: document
