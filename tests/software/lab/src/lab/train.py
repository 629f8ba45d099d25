"""Trains a small network on the tables in the project's folder data/."""
import argparse
import os
import pathlib

import torch

DATA = pathlib.Path(__file__).parents[2] / "data"
WIDTH = 8

parser = argparse.ArgumentParser()
parser.add_argument("--epochs", type=int, default=1)
parser.add_argument("rates", type=float, nargs="+")
options = parser.parse_args()


def train(rate: float) -> str:
    """Returns the host, the rate and the last loss."""
    torch.manual_seed(0)
    rows = torch.tensor([[float(cell) for cell in line.split(",")]
                         for table in sorted(DATA.glob("*.csv"))
                         for line in table.read_text().splitlines()])
    model = torch.nn.Sequential(torch.nn.Linear(2, WIDTH), torch.nn.Tanh(),
                                torch.nn.Linear(WIDTH, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=rate)
    for _ in range(options.epochs):
        for batch in torch.utils.data.DataLoader(rows, batch_size=8, shuffle=True):
            optimizer.zero_grad()
            loss = torch.nn.functional.mse_loss(model(batch[:, :2]), batch[:, 2:])
            loss.backward()
            optimizer.step()
    return f"{os.uname().nodename} {rate} {loss.item()!r}"


if __name__ == "__main__":
    for rate in options.rates:
        print(train(rate))
