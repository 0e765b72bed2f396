/* A UDP echo server, which shows the minimum CPU time per query for any server on this kernel. It receives up to 64
   datagrams with one system call, sets QR in each, and sends them all back with one system call. Its argument is the
   loopback port to listen on. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#define MANY 64

static unsigned char octets[MANY][1232];
static struct sockaddr_in clients[MANY];
static struct iovec places[MANY];
static struct mmsghdr datagrams[MANY];

int main(int count, char **arguments) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int buffer = 4 << 20, server = socket(AF_INET, SOCK_DGRAM, 0);
    if (count != 2 || server < 0) return 2;
    address.sin_port = htons((unsigned short)atoi(arguments[1]));
    setsockopt(server, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
    if (bind(server, (struct sockaddr *)&address, sizeof address)) {
        perror("bind");
        return 1;
    }
    for (;;) {
        for (int at = 0; at < MANY; at++) {
            places[at].iov_base = octets[at];
            places[at].iov_len = sizeof octets[at];
            datagrams[at].msg_hdr.msg_name = &clients[at];
            datagrams[at].msg_hdr.msg_namelen = sizeof clients[at];
            datagrams[at].msg_hdr.msg_iov = &places[at];
            datagrams[at].msg_hdr.msg_iovlen = 1;
        }
        int received = recvmmsg(server, datagrams, MANY, MSG_WAITFORONE, NULL);
        for (int at = 0; at < received; at++) {
            places[at].iov_len = datagrams[at].msg_len;
            octets[at][2] |= 0x80;
        }
        for (int done = 0; done < received;) {
            int sent = sendmmsg(server, datagrams + done, (unsigned)(received - done), 0);
            if (sent <= 0) break;
            done += sent;
        }
    }
}
