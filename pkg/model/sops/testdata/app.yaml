#ENC[AES256_GCM,data:1ENRzwA8aNFlB+E=,iv:Q12zjnul5s7haxN3GrnIZJp9rHDPCMX93bBXi83OL/w=,tag:WSog6SSIJlsns1KwbLIVxg==,type:comment]
password: ENC[AES256_GCM,data:G9Hk817Pn8XsVA==,iv:XfS6Kem67GsJfPUQv5UuTrTpILu/J4doJOaIgpG4W54=,tag:kIlAFImFEPRty0S2afJFZA==,type:str] #ENC[AES256_GCM,data:PQVhI9LKwsjTTw==,iv:zSa3C3SH52zta4QmL49zZIedXIXn86U7q+q6ZlzZLM0=,tag:XHrMkPJBXutir5pDe93aGQ==,type:comment]
port: ENC[AES256_GCM,data:qX3Jqg==,iv:f2Sx/FzpPhjysXDJIGX6+vIVXl7dxrWwNEls9eYQy4s=,tag:F/MS9SvEkR+DpPCS22PEQg==,type:int]
ratio: ENC[AES256_GCM,data:R3PA,iv:X4UDfFSnftiEJjeclWjkB8D0RF9XwKiuUleHCxt3khQ=,tag:++8Gi6FFLfBpqh3jlfUvrg==,type:float]
enabled: ENC[AES256_GCM,data:f7QHCA==,iv:71ItXJVY1lnAC8LbBpRN/WCx2cgthmwHL++covVRdXU=,tag:WxFcKeh9SibUSWxnUu6BrQ==,type:bool]
nothing: null
empty: ""
looks:
    - ENC[AES256_GCM,data:Bd8q,iv:10/ZzO9e1BXfEUeaTOsaKHvlwmgsBxqk11Rb32s/r7E=,tag:5UQwRj+cD9PXFPjLDVZZqg==,type:str]
    - ENC[AES256_GCM,data:P81p,iv:WrJ+qszJwzxVjEkI9d5L/Pv+OQs0OUHiW383p9gNB+k=,tag:hI1So+/fG5k960Hwr0knVQ==,type:str]
    - ENC[AES256_GCM,data:UM5x1w==,iv:EZALgkL4RTArHYZRt+Ll/0/nPm7UZWhxKjnbu/Oq+XE=,tag:VPJUUxPUdzXo2KmZ6Z17fQ==,type:str]
    - ENC[AES256_GCM,data:9iKVDDFnotoIMuQ6,iv:lImr3pbLajy7gp2jIr3fZb791tOHaD7HFDwRJDRAkWw=,tag:BSX2pP8kJCgQ7/2TVs+U6A==,type:str]
db:
    #ENC[AES256_GCM,data:V5/L+CrEPQ==,iv:1Ldrh6S7L0Jm1GoFjOt7hwDdxESwWKHM213h2y0uRHo=,tag:QUd66ejbIicOJRj1VCCxSQ==,type:comment]
    users:
        - ENC[AES256_GCM,data:zAmDurdTysFdAyS2qPlv,iv:hXtb+Ii36oAPqa8vvYDqU6qjbdKKfYsIQezAHBk9GVk=,tag:VGpy0pq8/AYP6WILOv/5EQ==,type:comment]
        - name: ENC[AES256_GCM,data:mw4i,iv:YcRoPq3dJjiVB/Q6DU4Gx1atmHeGdmY2KBis2HJ9vIE=,tag:6pm7qk27JNGpnMOOaQKPAg==,type:str]
          key: ENC[AES256_GCM,data:F1t6Ctgr8pT5yq9byjsCk6pA,iv:iEdLw8F6AP6CcA5pcBxI4Zd54Q2tFo4984huhSlXcuE=,tag:wvITemTySVXuoM/fvi8/ng==,type:str]
        - ENC[AES256_GCM,data:KepF,iv:TgHFr2tPiwJjxx7WwHkpqalfWADZKCfy9kd/Qhcppgc=,tag:z/vWWK+AS7ccgx83tLVM1g==,type:str]
    sops: ENC[AES256_GCM,data:CoG+Ao8B,iv:ID5ieK8Owvsb/KO8wr60jddN9INUpLGb5mwsMDLk7ZU=,tag:B9YzOF3NMLdfWquKHZK9NQ==,type:str]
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
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBZNlB3R3VQV2JWaUppdktQ
            cHVSMi9FQUhKakZhbTRRTlJKMWRHUFFocDJ3CmJhNW1TRTJUYlEyaklBbkxFZE9k
            TFNSRmM1S1dOTWNuUE5ZeWlXSlBCTzQKLS0tIEdEZTB5N1psL09JUjc4cVVNcnJE
            SDNnbzFWTURGRlQ3Nld1VjJyVmdXTFUK8WMz4UGNTmPLpazg1P8VnhCo/EogkLjR
            upotVxaK9E7E7UR6EdRCxU9aVG5wAhklAIBAhU+rI9+kCR/B6WgRIw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBjb05zbG9IQnZBRTljYWEw
            VTJpUXQ5ZnBZZE83bSt6UFYzTlhFdjJ1Z1JjCnF0OUhEcTN2NXVwbkxRd2ZZZzV5
            c00xUlk5TDRpQUtCUExzcTVDTE1OMVUKLS0tIElYdXJaSDFYUUJXeXVBRVJyTW1K
            SHVNeFRWNlZkR1ViZFdiYThmbTBKclUKWZvFErJNr9LwUzMIRAMWIuc86Och4PKt
            wsbIoOX31fVMmukBTMLUuzkTb4QY9ZNm1Go+EUBzXaJT3walO76BKA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    lastmodified: "2027-01-10T11:01:34Z"
    mac: ENC[AES256_GCM,data:azDbfIO1Ke+xd7WLAvSaNF7+0tH/MathQaWeD67P5GvrM9f9m16NvzCczwSFsn8kEFbYmH2wyMQaFvcWR6KP5MCtLAip0DzrkIdAav96YJaMEoQIzhQEhn9LijeWR8eyGxhGIhjjAqG7EJ4YGYp03vG00tng7rNqpKMWogUkI4w=,iv:P82JDW0HBq7nAIww82t9pRWxaYUnyrDqHNEG+0ZNxSk=,tag:Qr/LmlSYT+xBktBiRWa8Xw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
---
second: ENC[AES256_GCM,data:j4PhFM3ZSBA=,iv:p7apdrUnTKBvP2m/qwJ6Rror8DtcDm4lvKctw6PZZTc=,tag:X8RvBZOp941Yv44usm6EAw==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBZNlB3R3VQV2JWaUppdktQ
            cHVSMi9FQUhKakZhbTRRTlJKMWRHUFFocDJ3CmJhNW1TRTJUYlEyaklBbkxFZE9k
            TFNSRmM1S1dOTWNuUE5ZeWlXSlBCTzQKLS0tIEdEZTB5N1psL09JUjc4cVVNcnJE
            SDNnbzFWTURGRlQ3Nld1VjJyVmdXTFUK8WMz4UGNTmPLpazg1P8VnhCo/EogkLjR
            upotVxaK9E7E7UR6EdRCxU9aVG5wAhklAIBAhU+rI9+kCR/B6WgRIw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age12xh06t5kcugz65qd0vcxjxdeygwy69ec9gu72y82w9v6555yed6sxf9tch
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBjb05zbG9IQnZBRTljYWEw
            VTJpUXQ5ZnBZZE83bSt6UFYzTlhFdjJ1Z1JjCnF0OUhEcTN2NXVwbkxRd2ZZZzV5
            c00xUlk5TDRpQUtCUExzcTVDTE1OMVUKLS0tIElYdXJaSDFYUUJXeXVBRVJyTW1K
            SHVNeFRWNlZkR1ViZFdiYThmbTBKclUKWZvFErJNr9LwUzMIRAMWIuc86Och4PKt
            wsbIoOX31fVMmukBTMLUuzkTb4QY9ZNm1Go+EUBzXaJT3walO76BKA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1trvmtygrs0tjs09q5ls68mrtslvz2kw9vzsp5gvt9x5gj9mueadq7lza2r
    lastmodified: "2027-01-10T11:01:34Z"
    mac: ENC[AES256_GCM,data:azDbfIO1Ke+xd7WLAvSaNF7+0tH/MathQaWeD67P5GvrM9f9m16NvzCczwSFsn8kEFbYmH2wyMQaFvcWR6KP5MCtLAip0DzrkIdAav96YJaMEoQIzhQEhn9LijeWR8eyGxhGIhjjAqG7EJ4YGYp03vG00tng7rNqpKMWogUkI4w=,iv:P82JDW0HBq7nAIww82t9pRWxaYUnyrDqHNEG+0ZNxSk=,tag:Qr/LmlSYT+xBktBiRWa8Xw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
