# at the top
password: ENC[AES256_GCM,data:GM3SsBWVCpWTCw==,iv:WqD+lhtP0GRcX8RONj2k2a79Lc9KtMdVJy4s5JNplXE=,tag:gFHsWUbcoocJlOOmoSa/3A==,type:str] # beside it
port: 5432
ratio: 1.5
enabled: true
nothing: null
empty: ""
looks:
    - "yes"
    - "123"
    - 'a: b'
    - é "<☃>" \
db:
    # inside
    users:
        - ENC[AES256_GCM,data:cXVwHaLTMJOf3Ef16Pd0,iv:nob59bbX8he9cjYzaGYTXQKdQEYuEaA7DjAsdgcOKZQ=,tag:r35x52dO5RF+JJ6iVtNewg==,type:comment]
        - name: ENC[AES256_GCM,data:v/3J,iv:PAR220eP16WdkXblaAZgohHLYLXlJv4ETf2JPMN6pp4=,tag:iGpL2c3OHYWe6dljbviXZQ==,type:str]
          key: ENC[AES256_GCM,data:8jzgk3NDiZexEEp3cwMas9tI,iv:Tot0PchOSCvyKTGkcSW/Diw6qPJJTkAEnkSk8NXSeks=,tag:FSTAOJnXbBtp5ZFQQ8y7BA==,type:str]
        - ENC[AES256_GCM,data:uNbb,iv:NjE4Bb0iawFSqe2JwPuMTAOxp2D3hBiiU8rVvjjFo+4=,tag:wuJ/FWHWuNw6BsUwwpcivg==,type:str]
    sops: nested
public_unencrypted:
    count: 3
    large: 1e+21
    is: false
    text: "true"
    day: 2027-01-09T10:00:00Z
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSArTVoxM1hobkFEOUtFYzNV
            Wk9BVnY5bEdxdzNCSG52RTQzTm96Q2FsLzFFCmYvVVVkV1pTRlJ0L1k0Z2cwM3lk
            M0U0WVo5L2xzMjBJeEFob2hXMWNaU28KLS0tIFM2ODlLdFY4T2RKSlBqVXNSYzEy
            SHVrUThDWFFodkJ2THJ3WGxySldFVkkKucMpFaKktXAaiRXH5UCHx7GIpXz+eX9a
            5uN09M/awVKTpTCDlAesHoBWC/7snUYM5I0/ksPhETkFKeeyuP1Xbg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBPRSs3SjFXTUFVaVRXMVli
            VTNUL1ZNYVliYWZjblNzYlVZOXRQeVBvY3prCkUrYm5qNjg4N1lqaXNrdkxMUVIw
            Yzd2R21UYUUrZ3dPTDVmOEY3enhseUEKLS0tIEJEOTduT0t3Y1BiV0FlcHcvT3Na
            ZnNLcGxHdmtSRVRTSU9BL2ZYcWFOdlEKIEfQtrdBQDUeOzcbYpHgNVz7dBNF8gbY
            bGh23fh2GDWbOt5rjkiA5GdQWQWziHPVPpmm/UofnXUyBliCsm4ugg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    encrypted_regex: ^(password|users)$
    lastmodified: "2027-01-10T11:01:40Z"
    mac: ENC[AES256_GCM,data:/p/TijZ2gw9RWX8IlimMZxGfO6Pt1zWbqH7IvNXKDMdU3EJQoEBDK2De/LiRMOc2yB1eRIlpwa4YJSHvHP0pkmhcmHYlQ10DeaCfhpXrjXakfJ8keW8cBwSLlUnbyfOKJUxpLfEPiAcqgCGmYbekEnZTpUeCkVsLTtI75JUMSxk=,iv:6WVqJcmxUlJ0WqHAh2FcNdwKJrlmLezezfq6TJMhMwg=,tag:rvH26HiXQtBhiX28Sy3TJg==,type:str]
    mac_only_encrypted: true
    version: 3.13.1
---
second: document
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSArTVoxM1hobkFEOUtFYzNV
            Wk9BVnY5bEdxdzNCSG52RTQzTm96Q2FsLzFFCmYvVVVkV1pTRlJ0L1k0Z2cwM3lk
            M0U0WVo5L2xzMjBJeEFob2hXMWNaU28KLS0tIFM2ODlLdFY4T2RKSlBqVXNSYzEy
            SHVrUThDWFFodkJ2THJ3WGxySldFVkkKucMpFaKktXAaiRXH5UCHx7GIpXz+eX9a
            5uN09M/awVKTpTCDlAesHoBWC/7snUYM5I0/ksPhETkFKeeyuP1Xbg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBPRSs3SjFXTUFVaVRXMVli
            VTNUL1ZNYVliYWZjblNzYlVZOXRQeVBvY3prCkUrYm5qNjg4N1lqaXNrdkxMUVIw
            Yzd2R21UYUUrZ3dPTDVmOEY3enhseUEKLS0tIEJEOTduT0t3Y1BiV0FlcHcvT3Na
            ZnNLcGxHdmtSRVRTSU9BL2ZYcWFOdlEKIEfQtrdBQDUeOzcbYpHgNVz7dBNF8gbY
            bGh23fh2GDWbOt5rjkiA5GdQWQWziHPVPpmm/UofnXUyBliCsm4ugg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    encrypted_regex: ^(password|users)$
    lastmodified: "2027-01-10T11:01:40Z"
    mac: ENC[AES256_GCM,data:/p/TijZ2gw9RWX8IlimMZxGfO6Pt1zWbqH7IvNXKDMdU3EJQoEBDK2De/LiRMOc2yB1eRIlpwa4YJSHvHP0pkmhcmHYlQ10DeaCfhpXrjXakfJ8keW8cBwSLlUnbyfOKJUxpLfEPiAcqgCGmYbekEnZTpUeCkVsLTtI75JUMSxk=,iv:6WVqJcmxUlJ0WqHAh2FcNdwKJrlmLezezfq6TJMhMwg=,tag:rvH26HiXQtBhiX28Sy3TJg==,type:str]
    mac_only_encrypted: true
    version: 3.13.1
