"""What several peers share: IResNet with arcface_torch's names, and DINOv2's ViT-S/14 with timm's."""
import math

import torch
import torch.nn as nn
import torch.nn.functional as F


def stage(inputs, width, count):
    return nn.Sequential(Block(inputs, width, 2), *(Block(width, width, 1) for _ in range(count - 1)))


class Block(nn.Module):
    def __init__(self, inputs, outputs, stride):
        super().__init__()
        self.bn1 = nn.BatchNorm2d(inputs)
        self.conv1 = nn.Conv2d(inputs, outputs, 3, 1, 1, bias=False)
        self.bn2 = nn.BatchNorm2d(outputs)
        self.prelu = nn.PReLU(outputs)
        self.conv2 = nn.Conv2d(outputs, outputs, 3, stride, 1, bias=False)
        self.bn3 = nn.BatchNorm2d(outputs)
        self.downsample = nn.Identity()
        if stride != 1 or inputs != outputs:
            self.downsample = nn.Sequential(nn.Conv2d(inputs, outputs, 1, stride, bias=False), nn.BatchNorm2d(outputs))

    def forward(self, x):
        y = self.bn3(self.conv2(self.prelu(self.bn2(self.conv1(self.bn1(x))))))
        return y + self.downsample(x)


class IResNet(nn.Module):
    BLOCKS = {10: [1, 1, 1, 1], 18: [2, 2, 2, 2], 34: [3, 4, 6, 3], 50: [3, 4, 14, 3], 100: [3, 13, 30, 3], 200: [6, 26, 60, 6]}

    def __init__(self, depth, dimension=512, channels=64, side=112, dropout=0):
        super().__init__()
        blocks = self.BLOCKS[depth]
        self.conv1, self.bn1, self.prelu = nn.Conv2d(3, channels, 3, 1, 1, bias=False), nn.BatchNorm2d(channels), nn.PReLU(channels)
        self.layer1 = stage(channels, channels, blocks[0])
        self.layer2 = stage(channels, 2 * channels, blocks[1])
        self.layer3 = stage(2 * channels, 4 * channels, blocks[2])
        self.layer4 = stage(4 * channels, 8 * channels, blocks[3])
        self.bn2, self.dropout = nn.BatchNorm2d(8 * channels), nn.Dropout(dropout)
        self.fc = nn.Linear(8 * channels * math.ceil(side / 16) ** 2, dimension)
        self.features = nn.BatchNorm1d(dimension)

    def forward(self, x):
        x = self.prelu(self.bn1(self.conv1(x)))
        x = self.layer4(self.layer3(self.layer2(self.layer1(x))))
        return self.features(self.fc(self.dropout(self.bn2(x).flatten(1))))


class LayerScale(nn.Module):
    def __init__(self, features):
        super().__init__()
        self.gamma = nn.Parameter(torch.ones(features))

    def forward(self, x):
        return x * self.gamma


class TransformerBlock(nn.Module):
    def __init__(self, features, heads):
        super().__init__()
        self.heads = heads
        self.norm1, self.norm2 = nn.LayerNorm(features, 1e-6), nn.LayerNorm(features, 1e-6)
        self.attn = nn.ModuleDict({"qkv": nn.Linear(features, 3 * features), "proj": nn.Linear(features, features)})
        self.mlp = nn.ModuleDict({"fc1": nn.Linear(features, 4 * features), "fc2": nn.Linear(4 * features, features)})
        self.ls1, self.ls2 = LayerScale(features), LayerScale(features)

    def forward(self, x):
        q, k, v = self.attn.qkv(self.norm1(x)).unflatten(2, (3, self.heads, -1)).permute(2, 0, 3, 1, 4).unbind()
        x = x + self.ls1(self.attn.proj(F.scaled_dot_product_attention(q, k, v).transpose(1, 2).flatten(2)))
        return x + self.ls2(self.mlp.fc2(F.gelu(self.mlp.fc1(self.norm2(x)))))


class ViT(nn.Module):
    def __init__(self, features=384, grid=37):
        super().__init__()
        self.grid = grid
        self.patch_embed = nn.ModuleDict({"proj": nn.Conv2d(3, features, 14, 14)})
        self.cls_token = nn.Parameter(torch.zeros(1, 1, features))
        self.pos_embed = nn.Parameter(torch.zeros(1, 1 + grid * grid, features))
        self.blocks = nn.Sequential(*(TransformerBlock(features, 6) for _ in range(12)))
        self.norm = nn.LayerNorm(features, 1e-6)

    def forward(self, x):
        patches = self.patch_embed.proj(x)
        stored = self.pos_embed[:, 1:].unflatten(1, (self.grid, self.grid)).permute(0, 3, 1, 2)
        patches = patches + F.interpolate(stored, patches.shape[2:], mode="bicubic")
        first = (self.cls_token + self.pos_embed[:, :1]).expand(x.shape[0], -1, -1)
        return self.norm(self.blocks(torch.cat([first, patches.flatten(2).transpose(1, 2)], 1))[:, 0])
