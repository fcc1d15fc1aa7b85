#ENC[AES256_GCM,data:Y8klhz3XurEtMF0=,iv:39qxlBLH+G55JlmdjOisVg+6u3o5ZnwRhkD27wH94QE=,tag:HYsGyfGGM9JzeRiyU9Z1fA==,type:comment]
password: ENC[AES256_GCM,data:hjHz90s8vKe7Lw==,iv:Kmwyzs5t3rmdBmb1QnDpthcd7Npe0oHNI0kd/VqafTk=,tag:/6osYDPutSeJDq8NpYqpMQ==,type:str] #ENC[AES256_GCM,data:Y5ZqIRXd5R5h4Q==,iv:adWSg9csEb7VHHrVWs71WxcJxjPVcgU1cBrgcLNHh6g=,tag:wL2BCn4B/dXIs2DBUCH5Yw==,type:comment]
port: ENC[AES256_GCM,data:7Cr5oA==,iv:K6o8XGcmGZuNaRVLqJtpAqVhycEgU4UUYum38Qfv1Q4=,tag:UC52fVc+36dK2udDw6b3Yw==,type:int]
ratio: ENC[AES256_GCM,data:v1Oa,iv:Mrp4JldU2pd3ex9KjnJUEs2esLrAJlk1yiOfwWrfCIc=,tag:NNuImZBWH6/aPvgDc9+F0w==,type:float]
enabled: ENC[AES256_GCM,data:sWrKyw==,iv:eWw+3pIS7SqdOs08a/HEuNYCwE6MiXC4zC+Q07Dh3HA=,tag:h36SInMouGePDuTZH/CDZQ==,type:bool]
nothing: null
empty: ""
looks:
    - ENC[AES256_GCM,data:Bitg,iv:qvnGkCBZacgFSOJArQpG6oq5imh9LhW3Hl/tV87n6IU=,tag:j89Y3d5sDX3eEiIKmBQjLQ==,type:str]
    - ENC[AES256_GCM,data:HkQ9,iv:HvJlm+jGOlVe2r3X5dJ9npzqYON5/IFhBmN0v5xwFjU=,tag:Ol0HfxyHsWzwt4fhPWVjww==,type:str]
    - ENC[AES256_GCM,data:vFm1Fw==,iv:SPv3oESAJrLLkH/EQuA8AamoaitmnO781DVlzucoPNs=,tag:6m7S8N+fUQLY+3pDGhWE1A==,type:str]
    - ENC[AES256_GCM,data:OsrIlw1cwLiJidrf,iv:cZ6oOMBeX8hXdM8bu+bk/YsKKSVdkEBClXod7F2jCRU=,tag:7fbo5iX1dqe1DZQMm0WJ2Q==,type:str]
db:
    # inside
    users:
        # before an item
        - name: ann
          key: |
            line one
            line two
        - bob
    sops: ENC[AES256_GCM,data:kWmbsmhx,iv:jr1MxxSKCUAdUaLLLb61PQIlMKvIo7x0dJiJTfsjuOQ=,tag:ErqWWb7uPZUK9JwhhKEKHQ==,type:str]
public_unencrypted:
    count: ENC[AES256_GCM,data:uQ==,iv:0SuFmn65+VA+yoX9U8Sue408N1JCD5RmcoGoEodO7V0=,tag:Ui7DjmnTiUxOaFq7bjnVhA==,type:int]
    large: ENC[AES256_GCM,data:bdZo1Yt5x3rLS8L1tKmBxKv0KEuOUg==,iv:7OGYQvV6cbfPRirAF8bOjf9J4vpKaSJQmqM4Jh7MgwU=,tag:n6vtSMiwM+IQQlroQ863Og==,type:float]
    is: ENC[AES256_GCM,data:3C+bBuo=,iv:FFPmry3j1rG8FQlE+3C0nrzNaiq3azDo/lSW4R2z+18=,tag:gP7wu5v38/nGBM6mRMnxuQ==,type:bool]
    text: ENC[AES256_GCM,data:wVxeSA==,iv:1zHcTg0xMgT9pFQUrvHKVI2rhTWUW9iaFRkNjXf3Nu4=,tag:YTvcZ93i20G8J/HcDV6SPQ==,type:str]
    day: ENC[AES256_GCM,data:KSenL4tyYk8+3PlFre4yGPzBtMw=,iv:SnEL3I9bnnc5vZ1ofan8cOH45nCjyt/E/gofju8acrA=,tag:EU9QaHyH8u+iTqrqBYeHYA==,type:time]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBIc05EWm91NkNWUDcrSjhG
            OWZ2UW1YMmI4cm9QM21zZWhJZjI2MVZaUWtjCmUzT055VjQ4a25mSUJsQTFEQ1BL
            cEJjc2lZb3o2aWdCRU81UHNzZDlDZlkKLS0tIFo4WkFsa0dKaDMrNUpIZ0FPT2RW
            bUQrNm94bWpxYlkrc1FDS2h0SU50bjAKAdsm5sGRo3gH1yZYTbzxmvyjFC1//l07
            /R/LSCA4OO7LpIORng2T5pHeWhpe3Cc3C8CCjif7JWPSH3sWc+Rl1Q==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBGVjJsa01meHRVTzZOTk4z
            VkhTOGI5eXJ6VFpPNGNQOXB6RXZYdkdlU1NRClNYQ29Ia1dXak41V2ttdXBnQmo2
            ZTRiKzhaVHZ6L21kSUQxS0lWd0hUU2sKLS0tIE5CY0hDZTBMZVJ5RHhIYU5EQ016
            TzhyajJ0RVByT1RDQTdlajZjYkEzajgK5xvPQIUs0J5TAbW4DYfzwXnvKUGOiX23
            36zC3kV28Wi02YtFH7dE9JwjPzgHSlxVy4OPywvex8sIYRC2XNSxIA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    lastmodified: "2027-01-10T11:01:36Z"
    mac: ENC[AES256_GCM,data:Fb+IPNwRPi0XpAduDMrRqy8rAj2lwBlmnz5BkSfpYiRoOL9nPYY1YmZMAbnGmgxGAO1XF9T3kqqORKQQP9T6TRR+erVt4HmDUoo1Yc9ZrphZ1XpZkY3sxQFtyWUPj8x3kMqBFDPfM8T3yGow+ixMdI9rfnOBTrcJlTQchWeQWFU=,iv:0BcYwHoFf8sOx0BTbcfJuqJRBxpRIL7SPJuGLp/yl4I=,tag:cL7LcF+nTV7hT84AiJqVGQ==,type:str]
    unencrypted_comment_regex: inside
    version: 3.13.1
---
second: ENC[AES256_GCM,data:E1buPlQ9Eoc=,iv:TYHbbG9KA+kQrreGvWqR2rRDfKE6Tngw+4cskaIz4O4=,tag:uR5JlHJFcjJhQVKE14Kqiw==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBIc05EWm91NkNWUDcrSjhG
            OWZ2UW1YMmI4cm9QM21zZWhJZjI2MVZaUWtjCmUzT055VjQ4a25mSUJsQTFEQ1BL
            cEJjc2lZb3o2aWdCRU81UHNzZDlDZlkKLS0tIFo4WkFsa0dKaDMrNUpIZ0FPT2RW
            bUQrNm94bWpxYlkrc1FDS2h0SU50bjAKAdsm5sGRo3gH1yZYTbzxmvyjFC1//l07
            /R/LSCA4OO7LpIORng2T5pHeWhpe3Cc3C8CCjif7JWPSH3sWc+Rl1Q==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBGVjJsa01meHRVTzZOTk4z
            VkhTOGI5eXJ6VFpPNGNQOXB6RXZYdkdlU1NRClNYQ29Ia1dXak41V2ttdXBnQmo2
            ZTRiKzhaVHZ6L21kSUQxS0lWd0hUU2sKLS0tIE5CY0hDZTBMZVJ5RHhIYU5EQ016
            TzhyajJ0RVByT1RDQTdlajZjYkEzajgK5xvPQIUs0J5TAbW4DYfzwXnvKUGOiX23
            36zC3kV28Wi02YtFH7dE9JwjPzgHSlxVy4OPywvex8sIYRC2XNSxIA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    lastmodified: "2027-01-10T11:01:36Z"
    mac: ENC[AES256_GCM,data:Fb+IPNwRPi0XpAduDMrRqy8rAj2lwBlmnz5BkSfpYiRoOL9nPYY1YmZMAbnGmgxGAO1XF9T3kqqORKQQP9T6TRR+erVt4HmDUoo1Yc9ZrphZ1XpZkY3sxQFtyWUPj8x3kMqBFDPfM8T3yGow+ixMdI9rfnOBTrcJlTQchWeQWFU=,iv:0BcYwHoFf8sOx0BTbcfJuqJRBxpRIL7SPJuGLp/yl4I=,tag:cL7LcF+nTV7hT84AiJqVGQ==,type:str]
    unencrypted_comment_regex: inside
    version: 3.13.1
